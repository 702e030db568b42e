//! Fuzz targets for frames, messages and stored records. The seeds are the samples of the released formats.

use std::io::Cursor;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::format::Entry;
use super::rpc::frame::{self, FrameError, MAX_BODY};
use super::rpc::message::{Request, Response};
use super::rpc::network::Connection;
use super::storage::snapshot;
use super::tests::formats::released;
use super::types::SnapshotMeta;
use crate::store::marker::Marker;
use crate::store::{Family, codec};
use domain::format::Format;

fn samples(prefixes: &[&str]) -> Vec<Vec<u8>> {
    let is_wanted = |name: &str| prefixes.iter().any(|prefix| name.starts_with(prefix));
    released().into_iter().filter_map(|(name, bytes)| is_wanted(name).then_some(bytes)).collect()
}

#[test]
fn frame() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    fuzzing::bytes(&[b"\0\0\0\x04\x02body\0\0\0\0\x02".as_slice(), b"\0\0\0\0\x02"], |bytes| {
        let read = runtime.block_on(frame::read_bytes(&mut Connection::new(Cursor::new(bytes.to_vec()), Format::V2)));
        let length = bytes.first_chunk().map(|length| u32::from_be_bytes(*length) as usize);
        let expected = length.filter(|length| *length <= MAX_BODY).and_then(|length| bytes.get(5..5 + length));
        assert_eq!(read.as_deref().ok(), expected.filter(|_| bytes[4] == Format::V2.0));
        assert_eq!(matches!(read, Err(FrameError::Closed)), bytes.is_empty());
        read.ok().map(drop)
    });
}

/// What one replica has decoded, it can pass on or store without a change.
fn survives_round_trip<T: Serialize + DeserializeOwned>(value: &T) {
    let encoded = postcard::to_vec(value).unwrap();
    assert_eq!(postcard::to_vec(&postcard::from_bytes::<T>(&encoded).unwrap()).unwrap(), encoded);
}

#[test]
fn request() {
    fuzzing::bytes(&samples(&["request."]), |body| {
        postcard::from_bytes::<Request>(body).ok().as_ref().map(survives_round_trip)
    });
}

#[test]
fn response() {
    fuzzing::bytes(&samples(&["response."]), |body| {
        postcard::from_bytes::<Response>(body).ok().as_ref().map(survives_round_trip)
    });
}

/// The input is a record without its checksum, which a fuzzer cannot guess.
fn records(prefixes: &[&str], property: impl Fn(&[u8]) -> Option<()>) {
    let seeds: Vec<_> = samples(prefixes).iter().map(|record| record[..record.len() - 4].to_vec()).collect();
    fuzzing::bytes(&seeds, |content| {
        let mut record = [content, &crc32fast::hash(content).to_le_bytes()].concat();
        property(&record)?;
        record[content.len() / 2] ^= 1;
        assert!(property(&record).is_none(), "a damaged record is accepted");
        Some(())
    });
}

#[test]
fn log_record() {
    records(&["log/", "format2.upgrade"], |record| {
        codec::decode::<Entry>(Family::Log, b"key", record).ok().as_ref().map(survives_round_trip)
    });
}

#[test]
fn marker() {
    records(&["meta/6d61726b6572", "format2.marker"], |record| {
        codec::decode::<Marker>(Family::Meta, b"key", record).ok().as_ref().map(survives_round_trip)
    });
}

#[test]
fn snapshot() {
    let meta = SnapshotMeta::default();
    records(&["snapshot/", "format2.snapshot"], |record| {
        let ledger = snapshot::decode(&meta, record).ok()?.ledger;
        assert!(snapshot::decode(&meta, &snapshot::encode(&ledger).unwrap()).unwrap().ledger == ledger);
        Some(())
    });
}
