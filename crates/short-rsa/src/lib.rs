//! Signs and verifies with RSA keys of 2041 to 2047 bits.
//!
//! Some generators multiply two primes of 1024 bits, and call the result a key of 2048 bits although it has 2047. Go
//! accepts such keys, and so did our releases with ring, which rounds up to whole bytes. aws-lc-rs refuses them, but the
//! C library below it does not. So this crate calls that library, which needs `unsafe`.
//!
//! Must never happen: a key of another length is accepted.

use std::ops::RangeInclusive;
use std::ptr::{NonNull, null_mut};

use aws_lc_rs::digest::{self, Digest};
use aws_lc_sys as sys;

const BITS: RangeInclusive<u32> = 2041..=2047;

/// The length of each modulus and each signature.
const BYTES: usize = 256;

/// How a message is padded and hashed.
#[derive(Clone, Copy, Debug)]
pub enum Scheme {
    /// PKCS #1 v1.5.
    Pkcs1(Hash),
    /// PSS with a salt as long as the hash.
    Pss(Hash),
}

/// A hash function.
#[derive(Clone, Copy, Debug)]
pub enum Hash {
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
}

impl Hash {
    fn of(self, message: &[u8]) -> Digest {
        let algorithm = match self {
            Self::Sha256 => &digest::SHA256,
            Self::Sha384 => &digest::SHA384,
            Self::Sha512 => &digest::SHA512,
        };
        digest::digest(algorithm, message)
    }

    fn id(self) -> i32 {
        match self {
            Self::Sha256 => sys::NID_sha256,
            Self::Sha384 => sys::NID_sha384,
            Self::Sha512 => sys::NID_sha512,
        }
    }

    fn function(self) -> *const sys::EVP_MD {
        // SAFETY: these take no argument, and return static objects.
        unsafe {
            match self {
                Self::Sha256 => sys::EVP_sha256(),
                Self::Sha384 => sys::EVP_sha384(),
                Self::Sha512 => sys::EVP_sha512(),
            }
        }
    }
}

/// A public key, or a pair of keys. Each constructor returns `None` for invalid input, and for any other length.
pub struct Key(NonNull<sys::RSA>);

// SAFETY: the key does not belong to a thread.
unsafe impl Send for Key {}

// SAFETY: rsa.h allows signing and verifying from several threads at once, and no method changes the key.
unsafe impl Sync for Key {}

impl Drop for Key {
    fn drop(&mut self) {
        // SAFETY: this value owns one reference to the key. The library wipes what it frees.
        unsafe { sys::RSA_free(self.0.as_ptr()) }
    }
}

impl Key {
    /// Reads an `RSAPublicKey`.
    pub fn from_public_der(der: &[u8]) -> Option<Self> {
        aws_lc_rs::init();

        // SAFETY: the function reads only the slice, and returns a new key or null.
        unsafe { Self::own(sys::RSA_public_key_from_bytes(der.as_ptr(), der.len())) }
    }

    /// Reads the big-endian numbers of a public key.
    pub fn from_public_numbers(modulus: &[u8], exponent: &[u8]) -> Option<Self> {
        aws_lc_rs::init();

        // SAFETY: BN_bin2bn reads only the slice. The key copies both numbers, and BN_free accepts null.
        unsafe {
            let modulus = sys::BN_bin2bn(modulus.as_ptr(), modulus.len(), null_mut());
            let exponent = sys::BN_bin2bn(exponent.as_ptr(), exponent.len(), null_mut());

            let mut key = None;
            if !modulus.is_null() && !exponent.is_null() {
                key = Self::own(sys::RSA_new_public_key(modulus, exponent));
            }

            sys::BN_free(modulus);
            sys::BN_free(exponent);
            key
        }
    }

    /// Reads a private key in the format PKCS #1.
    pub fn from_pkcs1(der: &[u8]) -> Option<Self> {
        aws_lc_rs::init();

        // SAFETY: the function reads only the slice, and returns a new key or null.
        unsafe { Self::own(sys::RSA_private_key_from_bytes(der.as_ptr(), der.len())) }
    }

    /// Reads a private key in the format PKCS #8.
    pub fn from_pkcs8(der: &[u8]) -> Option<Self> {
        aws_lc_rs::init();
        let mut input = sys::CBS { data: der.as_ptr(), len: der.len() };

        // SAFETY: the parser reads only the slice. EVP_PKEY_get1_RSA returns a reference of its own, or null for
        // another kind of key.
        unsafe {
            let any_key = NonNull::new(sys::EVP_parse_private_key(&mut input))?;
            let key = Self::own(sys::EVP_PKEY_get1_RSA(any_key.as_ptr()));

            sys::EVP_PKEY_free(any_key.as_ptr());
            key
        }
    }

    /// # Safety
    /// `rsa` is null, or a reference to a key that the caller does not free.
    unsafe fn own(rsa: *mut sys::RSA) -> Option<Self> {
        let key = Self(NonNull::new(rsa)?);

        // SAFETY: the key is valid.
        let bits = unsafe { sys::RSA_bits(key.0.as_ptr()) };
        BITS.contains(&bits).then_some(key)
    }

    /// Writes an `RSAPublicKey`.
    pub fn public_der(&self) -> Option<Vec<u8>> {
        let mut bytes = null_mut();
        let mut length = 0;

        // SAFETY: after a success, `bytes` points to `length` bytes that the caller must free.
        unsafe {
            if sys::RSA_public_key_to_bytes(&mut bytes, &mut length, self.0.as_ptr()) != 1 {
                return None;
            }

            let der = std::slice::from_raw_parts(bytes, length).to_vec();
            sys::OPENSSL_free(bytes.cast());
            Some(der)
        }
    }

    /// Whether this key has signed the message.
    pub fn has_signed(&self, scheme: Scheme, message: &[u8], signature: &[u8]) -> bool {
        let (Scheme::Pkcs1(hash) | Scheme::Pss(hash)) = scheme;
        let digest = hash.of(message);
        let digest = digest.as_ref();

        // SAFETY: the key is valid, and each pointer comes with the length of its slice.
        let result = unsafe {
            match scheme {
                Scheme::Pkcs1(_) => sys::RSA_verify(
                    hash.id(),
                    digest.as_ptr(),
                    digest.len(),
                    signature.as_ptr(),
                    signature.len(),
                    self.0.as_ptr(),
                ),
                Scheme::Pss(_) => sys::RSA_verify_pss_mgf1(
                    self.0.as_ptr(),
                    digest.as_ptr(),
                    digest.len(),
                    hash.function(),
                    hash.function(),
                    sys::RSA_PSS_SALTLEN_DIGEST,
                    signature.as_ptr(),
                    signature.len(),
                ),
            }
        };
        result == 1
    }

    /// Returns `None` for a public key.
    pub fn sign(&self, scheme: Scheme, message: &[u8]) -> Option<Vec<u8>> {
        let (Scheme::Pkcs1(hash) | Scheme::Pss(hash)) = scheme;
        let digest = hash.of(message);
        let digest = digest.as_ref();
        let mut signature = vec![0; BYTES];

        // SAFETY: the key is valid, and the digest comes with its length. Both functions write as many bytes as the
        // modulus has, which `own` has checked.
        let result = unsafe {
            match scheme {
                Scheme::Pkcs1(_) => sys::RSA_sign(
                    hash.id(),
                    digest.as_ptr(),
                    digest.len(),
                    signature.as_mut_ptr(),
                    &mut 0,
                    self.0.as_ptr(),
                ),
                Scheme::Pss(_) => sys::RSA_sign_pss_mgf1(
                    self.0.as_ptr(),
                    &mut 0,
                    signature.as_mut_ptr(),
                    signature.len(),
                    digest.as_ptr(),
                    digest.len(),
                    hash.function(),
                    hash.function(),
                    sys::RSA_PSS_SALTLEN_DIGEST,
                ),
            }
        };
        (result == 1).then_some(signature)
    }
}
