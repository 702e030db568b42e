//! The functions and types that Kubernetes adds to CEL, as far as our policies use them.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

use cel::common::functions::Function;
use cel::common::types::{
    CelBool, CelDouble, CelInt, CelList, CelMap, CelMapKey, CelString, DYN_TYPE, LIST_TYPE, Type,
};
use cel::common::value::{CowVal, Val};
use cel::{DeclarationError, Env, ExecutionError, StructType, add_member_overload, add_overload, extensions};
use regex::Regex;

type Outcome<'b, 'v> = Result<CowVal<'b, 'v>, ExecutionError>;

thread_local! {
    /// Only the policies have patterns, so the input cannot fill this map.
    static PATTERNS: RefCell<HashMap<String, Regex>> = RefCell::default();
}

/// `JSONPatch{...}` gives a map.
struct JsonPatch(Type);

pub(super) fn add(env: &mut Env) -> Result<(), DeclarationError> {
    env.add_extension(extensions::strings)?;
    env.add_extension(extensions::two_var_comprehensions)?;
    env.add_type(JsonPatch(Type::new_struct_type("JSONPatch")))?;
    add_member_overload!(env, fn matches: (CelString, CelString) -> Result<CelBool>)?;
    add_member_overload!(env, fn find: (CelString, CelString) -> Result<CelString>)?;
    add_member_overload!(env, fn find_all: (CelString, CelString) -> Result<CelList>)?;
    add_overload!(env, fn is_quantity: (CelString) -> CelBool)?;
    add_overload!(env, fn quantity: (CelString) -> Result<CelDouble>)?;
    add_member_overload!(env, fn is_less_than: (CelDouble, CelDouble) -> CelBool)?;

    let of_lists: [(&str, Vec<Type>, Function); 5] = [
        ("min", vec![], |args| reduce(&args, i64::min)),
        ("max", vec![], |args| reduce(&args, i64::max)),
        ("sum", vec![], |args| reduce(&args, i64::saturating_add)),
        ("indexOf", vec![DYN_TYPE], |args| index(items(&args).position(|item| item.equals(&*args[1])))),
        ("lastIndexOf", vec![DYN_TYPE], |args| index(items(&args).rposition(|item| item.equals(&*args[1])))),
    ];
    for (name, parameters, function) in of_lists {
        env.add_member_overload(name, &format!("list.{name}"), LIST_TYPE, parameters, function)?;
    }

    Ok(())
}

impl StructType for JsonPatch {
    fn get_type(&self) -> &Type {
        &self.0
    }

    fn new_value<'v>(&self, fields: BTreeMap<String, CowVal<'_, 'v>>) -> Result<Box<dyn Val + 'v>, ExecutionError> {
        let entries = fields.into_iter().map(|(name, value)| (CelMapKey::from(name), value.into_owned()));
        Ok(Box::new(CelMap::from(entries.collect::<HashMap<_, _>>())))
    }
}

fn with_regex<T>(pattern: &str, search: impl FnOnce(&Regex) -> T) -> Result<T, ExecutionError> {
    PATTERNS.with_borrow_mut(|patterns| {
        if !patterns.contains_key(pattern) {
            let regex = Regex::new(&as_in_go(pattern)).map_err(|why| ExecutionError::function_error("matches", why))?;
            patterns.insert(pattern.to_owned(), regex);
        }
        Ok(search(&patterns[pattern]))
    })
}

/// In Go, these classes have only ASCII characters.
fn as_in_go(pattern: &str) -> String {
    let classes = [
        (r"\w", "[0-9A-Za-z_]"),
        (r"\d", "[0-9]"),
        (r"\s", r"[\t\n\f\r ]"),
        (r"\S", r"[^\t\n\f\r ]"),
        (r"\b", r"(?-u:\b)"),
    ];
    classes.iter().fold(pattern.to_owned(), |pattern, (class, ascii)| pattern.replace(class, ascii))
}

fn matches(text: &CelString<'_>, pattern: &CelString<'_>) -> Result<CelBool, ExecutionError> {
    with_regex(pattern, |regex| regex.is_match(text).into())
}

fn find(text: &CelString<'_>, pattern: &CelString<'_>) -> Result<CelString<'static>, ExecutionError> {
    with_regex(pattern, |regex| regex.find(text).map_or("", |found| found.as_str()).to_owned().into())
}

fn find_all(text: &CelString<'_>, pattern: &CelString<'_>) -> Result<CelList<'static>, ExecutionError> {
    let item = |found: regex::Match<'_>| Box::new(CelString::from(found.as_str().to_owned())) as Box<dyn Val>;
    with_regex(pattern, |regex| regex.find_iter(text).map(item).collect::<Vec<_>>().into())
}

fn is_quantity(text: &CelString<'_>) -> CelBool {
    parse_quantity(text).is_some().into()
}

fn quantity(text: &CelString<'_>) -> Result<CelDouble, ExecutionError> {
    parse_quantity(text).map(CelDouble::from).ok_or_else(|| ExecutionError::function_error("quantity", "invalid"))
}

fn is_less_than(left: &CelDouble, right: &CelDouble) -> CelBool {
    (left.inner() < right.inner()).into()
}

/// The policies only compare quantities, so a float is exact enough.
pub(super) fn parse_quantity(text: &str) -> Option<f64> {
    let (number, suffix) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let mut binary = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"].into_iter().zip(1..);
    if let Some((_, power)) = binary.find(|(name, _)| *name == suffix) {
        return Some(number.parse::<f64>().ok()? * 1024_f64.powi(power));
    }

    let mut decimal = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"].into_iter().zip(-3..);
    let exponent: i32 = match decimal.find(|(name, _)| *name == suffix) {
        Some((_, power)) => 3 * power,
        None => suffix.strip_prefix(['e', 'E'])?.parse().ok()?,
    };
    format!("{number}e{exponent}").parse().ok()
}

/// The first argument is the list.
fn items<'a, 'v>(args: &'a [CowVal<'_, 'v>]) -> std::slice::Iter<'a, Box<dyn Val + 'v>> {
    args[0].downcast_ref::<CelList<'v>>().map_or_default(CelList::inner).iter()
}

fn reduce<'b, 'v>(args: &[CowVal<'b, 'v>], combine: fn(i64, i64) -> i64) -> Outcome<'b, 'v> {
    let numbers: Option<Vec<i64>> = items(args).map(|item| Some(*item.downcast_ref::<CelInt>()?.inner())).collect();
    let numbers = numbers.ok_or_else(|| ExecutionError::function_error("min, max or sum", "not an integer"))?;
    Ok(CowVal::owned(CelInt::from(numbers.into_iter().reduce(combine).unwrap_or_default())))
}

fn index<'b, 'v>(position: Option<usize>) -> Outcome<'b, 'v> {
    Ok(CowVal::owned(CelInt::from(position.map_or(-1, |index| index as i64))))
}
