//! The values of the test. A shell would run a faulty result, so none names a command or writes to another directory.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

const PASSWORD: &str = r#"k3$X"y/9#z\"#;
const PEM: &str = "-----BEGIN KEY-----\nMIIB+k3/Xy9z\nQg==\n-----END KEY-----";
const LETTERS: &[u8] = b"kqzXYQ0139";
const SYMBOLS: &[u8] = br##" !"#$%&'()*+,-./:;<=>?@[\]^_`{|}~"##;

/// Some format gives each a meaning. `|` separates them.
const WORDS: &str = "|null|Null|~|true|false|True|no|Off|y|=|<<|0|-0|-1|+1|1|5432|0123|08|0.5|1.0|.5|5.|1e3|1E+3|0x1F|0o17|0b1|\
    1_000|1:30|190:20:30.15|.inf|-.inf|.NaN|inf|nan|0.0001|123456789012345|12345678901234567890|2027-01-05|\
    2027-01-05T10:00:00Z|2027-01-05 10:00:00.5 +1|10:00:00|---|...|--- k|... k|- k|? k|k: q|k:|k #q|k ;q| k|k |\tk|k\t|k  q|\
    k\n|\nk|k\n\nq|k\n q|k \nq|k\r\nq|k\\\nq|&k|*k|!k|!!str k|{k,q}|{1..3}|[k]|k?|~/k|k:~|k=~|$k|${k}|$(k)|{$k}|%(k)s|%%|\
    k%2Fq|k%2Fq+z|%41|%zz|]]>|]]|?>|<!--|-->|&amp;|&#65;|\\n|\\u0041|\\\\|\\'|\\\"|''|\"\"|'''|\"\"\"|'k'|\"k\"|..|k/../q|k/../#|\
    k/q?z=1|k:5432|k:q@z|:k|1,000|k+q|k$q|k\\$q|пароль|é|密码|😀";

/// These end a line or count as white space in some parser, or are not allowed there.
const ODD: &str = "\0\u{1}\u{8}\t\n\u{b}\u{c}\r\u{1a}\u{1b}\u{1c}\u{1f}\u{7f}\u{80}\u{85}\u{a0}\u{ad}à\u{1680}\u{2003}\u{200b}\
    \u{2028}\u{2029}\u{3000}\u{e000}\u{feff}\u{fffd}\u{fffe}\u{ffff}\u{1fffe}\u{10ffff}";

/// Each word, each special character at each position, and `count` random values.
pub(super) fn all(seed: u64, count: usize) -> Vec<String> {
    let mut values = vec![PASSWORD.to_owned(), PEM.to_owned(), format!("{PEM}\n")];
    values.extend(WORDS.split('|').map(str::to_owned));
    for c in SYMBOLS.iter().copied().map(char::from).chain(ODD.chars()) {
        values.extend([format!("{c}"), format!("{c}k"), format!("k{c}q"), format!("k{c}")]);
    }

    let mut rng = StdRng::seed_from_u64(seed);
    let is_harmless = |value: &String| !value.contains('>') || !value.contains(['/', '~']);
    values.extend(std::iter::repeat_with(|| random(&mut rng)).filter(is_harmless).take(count));

    values
}

/// Returns `count` values of each kind that people really generate.
pub(super) fn generated(seed: u64, count: usize) -> Vec<String> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let mut values = Vec::new();

    for _ in 0..count {
        // `openssl rand -base64`, Terraform's `random_password`, and Vault's default password policy.
        values.push(STANDARD.encode(&rng.random::<[u8; 32]>()[..*[12, 16, 24, 32].choose(rng).unwrap()]));
        values.push(password(rng, "!@#$%&*()-_=+[]{}<>:?", 16));
        values.push(password(rng, "-", 20));

        let bcrypt = format!("$2b$12${}", password(rng, "./", 53));
        let pem = format!("-----BEGIN KEY-----\n{}\nQg==\n-----END KEY-----\n", password(rng, "+/", 64));
        values.extend([bcrypt, pem]);
    }

    values
}

fn password(rng: &mut StdRng, symbols: &str, length: usize) -> String {
    let all = Vec::from_iter(('a'..='z').chain('A'..='Z').chain('0'..='9').chain(symbols.chars()));

    (0..length).map(|_| *all.choose(rng).unwrap()).collect()
}

fn random(rng: &mut StdRng) -> String {
    let odd: Vec<char> = ODD.chars().collect();
    let words: Vec<&str> = WORDS.split('|').collect();
    // Values of few kinds pass more rules, and so reach the parsers more often.
    let kinds = *[1, 4, 4, 4, 5, 8].choose(rng).unwrap();

    let mut value = String::new();
    for _ in 0..rng.random_range(2..=10) {
        match rng.random_range(0..kinds) {
            0 | 1 => value.push(char::from(*LETTERS.choose(rng).unwrap())),
            2 | 3 => value.push(char::from(*SYMBOLS.choose(rng).unwrap())),
            4 => value.push_str(words.choose(rng).unwrap()),
            5 => value.push(*odd.choose(rng).unwrap()),
            6 => value.push(rng.random_range('\0'..='\u{7ff}')),
            _ => value.push(rng.random()),
        }
    }

    value
}
