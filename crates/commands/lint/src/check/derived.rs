//! Finds what a chart has computed from the text of a reference: a hash, or base64.
//!
//! A server with such a hash accepts the reference, which is in Git, and refuses the real password.

use std::collections::{BTreeMap, HashMap};

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use references::text::searchable;
use zeroize::Zeroizing;

use super::keys::Keys;
use super::{Results, fields};
use crate::error::{BCRYPT_CHECKS_MAX, InputError};
use crate::finding::{Findings, Location};
use crate::message;
use crate::object::Object;
use crate::values::Settings;
use crate::yaml::{self, Step};

/// `vault:` in base64, at each of the three offsets that it can have.
const BASE64_MARKS: [&str; 3] = ["dmF1bHQ6", "ZhdWx0O", "2YXVsdD"];

/// Such as `$2a$10$`, and then the salt and the hash.
const BCRYPT_BYTES: usize = 60;
const BCRYPT_USUAL_COST: u32 = 10;

/// The shortest digest, that of SHA-1 in base64.
const DIGEST_BYTES_MIN: usize = 28;

/// A shorter text has neither a digest, nor a reference in base64.
const TEXT_BYTES_MIN: usize = 12;

/// Takes the object, a text of it, and the location of each line.
type VisitText<'a> = dyn FnMut(&Object<'_>, &str, &dyn Fn(usize) -> Location) + 'a;

struct Candidates<'a> {
    /// Each text that a chart may have hashed, and where it is from.
    texts: BTreeMap<&'a str, String>,
    /// Each bcrypt hash must be compared with these: the values, or without them the references in the manifests.
    required: BcryptTexts<'a>,
    /// These are the other references, such as those from `--set`. Past their limit, a hash stays unexplained.
    optional: BcryptTexts<'a>,
    by_digest: HashMap<String, &'a str>,
}

struct BcryptTexts<'a> {
    texts: Vec<&'a str>,
    used_rounds: u64,
}

pub(super) fn check(
    objects: &[Object<'_>],
    keys: &Keys<'_>,
    settings: &Settings,
    results: &mut Results,
) -> Result<(), InputError> {
    let Results { findings, seen, .. } = results;
    let of_manifests = seen.values().map(|seen| (seen.written.as_str(), format!("the reference {}", seen.written)));
    let of_values = settings.iter().map(|(path, setting)| (setting.text.as_str(), format!("the value {path}")));
    let mut candidates = Candidates::new(of_manifests.collect(), of_values.collect());
    let is_checked = |object: &Object<'_>| !object.ignores_references() && !object.passes_nothing_on();

    let each_text = |visit: &mut VisitText<'_>| {
        for entry in keys.all.iter().filter(|entry| entry.is_checked()) {
            for (key, content) in &entry.data.values {
                visit(entry.object, &searchable(&content.bytes), &|line| entry.location(key, line));
            }
        }

        for object in objects.iter().filter(|object| is_checked(object)) {
            fields::walk(object, &mut |path, node| {
                if let Some(text) = node.text().filter(|text| text.len() >= TEXT_BYTES_MIN && !is_checksum(path)) {
                    visit(object, text, &|line| Location::new(object, node, &yaml::show(path), line));
                }
                true
            });
        }
    };

    // The comparisons below the limit take half a minute, so they come after the count of all.
    let mut hashes = Vec::new();
    each_text(&mut |object, text, location| {
        for (index, line) in text.lines().enumerate() {
            let location = || location(index + 1);
            hashes.extend(bcrypt_hashes(line).map(|(hash, cost)| (Zeroizing::new(hash.to_owned()), cost, location())));
            candidates.check(object, line, &location, findings);
        }
    });

    for (_, cost, location) in &hashes {
        if !candidates.required.reserve(*cost) {
            return Err(InputError::TooManyHashes(location.object.as_ref().map_or_default(ToString::to_string)));
        }
    }
    for (hash, cost, location) in hashes {
        findings.add(location, candidates.about_hash(&hash, cost));
    }

    Ok(())
}

fn hexadecimal(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

/// A chart restarts its pods with an annotation that has a hash of their values.
fn is_checksum(path: &[Step<'_>]) -> bool {
    matches!(path, [.., Step::Key("metadata"), Step::Key("annotations" | "labels"), _])
}

impl<'a> Candidates<'a> {
    fn new(of_manifests: BTreeMap<&'a str, String>, of_values: BTreeMap<&'a str, String>) -> Self {
        let first = if of_values.is_empty() { &of_manifests } else { &of_values };
        let others = of_manifests.keys().filter(|text| !first.contains_key(*text));
        let required = BcryptTexts { texts: first.keys().copied().collect(), used_rounds: 0 };

        let optional = BcryptTexts { texts: others.copied().collect(), used_rounds: 0 };
        let texts: BTreeMap<&str, String> = of_manifests.into_iter().chain(of_values).collect();
        let mut by_digest = HashMap::new();
        for text in texts.keys() {
            // The hashes that Helm's templates offer.
            for algorithm in [&SHA1_FOR_LEGACY_USE_ONLY, &SHA256, &SHA512] {
                let bytes = digest(algorithm, text.as_bytes());
                by_digest.insert(hexadecimal(bytes.as_ref()), *text);
                by_digest.insert(STANDARD.encode(bytes).trim_end_matches('=').to_owned(), *text);
            }
        }

        Self { texts, required, optional, by_digest }
    }

    fn check(&self, object: &Object<'_>, line: &str, location: &dyn Fn() -> Location, findings: &mut Findings) {
        for hashed in self.find_digests(line) {
            findings.add(location(), message::hashed(&self.texts[hashed]));
        }

        if has_base64_reference(line) {
            let message = message::encoded();
            findings.add(location(), if object.is_pull_secret() { message::in_pull_secret(message) } else { message });
        }
    }

    fn about_hash(&mut self, hash: &str, cost: u32) -> message::Message {
        let hashed =
            self.required.find(hash).or_else(|| self.optional.reserve(cost).then(|| self.optional.find(hash))?);

        hashed.map_or_else(message::unexplained_hash, |text| message::hashed(&self.texts[text]))
    }

    fn find_digests(&self, line: &str) -> Vec<&'a str> {
        if self.by_digest.is_empty() {
            return Vec::new();
        }

        let words = base64_words(line).chain(line.split(|c: char| !c.is_ascii_hexdigit()));
        let long = words.filter(|word| word.len() + 1 >= DIGEST_BYTES_MIN);
        long.filter_map(|word| self.by_digest.get(word).or_else(|| self.by_digest.get(&word.to_lowercase())))
            .copied()
            .collect()
    }
}

impl<'a> BcryptTexts<'a> {
    /// Returns whether the comparisons with a hash of this cost are within the limit.
    fn reserve(&mut self, cost: u32) -> bool {
        let rounds = 1_u64.checked_shl(cost).unwrap_or(u64::MAX);
        self.used_rounds = self.used_rounds.saturating_add(rounds.saturating_mul(self.texts.len() as u64));

        self.used_rounds <= BCRYPT_CHECKS_MAX << BCRYPT_USUAL_COST
    }

    fn find(&self, hash: &str) -> Option<&'a str> {
        self.texts.iter().copied().find(|text| bcrypt::verify(text, hash).unwrap_or(false))
    }
}

/// Returns each hash with its cost.
fn bcrypt_hashes(line: &str) -> impl Iterator<Item = (&str, u32)> {
    let candidates = line.match_indices('$').filter_map(|(start, _)| line.get(start..start + BCRYPT_BYTES));
    candidates
        .filter(|text| text.starts_with("$2"))
        .filter_map(|hash| Some((hash, hash.parse::<bcrypt::HashParts>().ok()?.get_cost())))
}

/// Without their padding.
fn base64_words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_ascii_alphanumeric() && c != '+' && c != '/')
}

fn has_base64_reference(line: &str) -> bool {
    let has_mark = |text: &str| BASE64_MARKS.iter().any(|mark| text.contains(mark));
    let has_reference = |word: &str| {
        let decoded = Zeroizing::new(base64::engine::general_purpose::STANDARD_NO_PAD.decode(word).unwrap_or_default());
        references::text::first_line(&searchable(&decoded)).is_some()
    };
    has_mark(line) && base64_words(line).any(|word| has_mark(word) && has_reference(word))
}
