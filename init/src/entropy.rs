//! Random numbers for unpredictable file names and for jitter.

/// A random number from the kernel. `None` only if the kernel refuses, and then TLS fails, too.
pub(crate) fn random() -> Option<u64> {
    let mut bytes = [0; 8];
    aws_lc_rs::rand::fill(&mut bytes).ok()?;
    Some(u64::from_ne_bytes(bytes))
}

/// `wait` ± 10 %, so that pods that started together do not send their requests together.
pub(crate) fn jitter(wait: std::time::Duration) -> std::time::Duration {
    wait / 1000 * (900 + (random().unwrap_or(0) % 201) as u32)
}
