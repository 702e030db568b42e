//! Tells the linker where RocksDB is. Shared by this package and the program, which both link it.

use std::env::var_os;

fn main() {
    for variable in ["ROCKSDB_LIB_DIR", "ROCKSDB_STATIC"] {
        println!("cargo::rerun-if-env-changed={variable}");
    }

    let is_program = var_os("CARGO_PKG_NAME").is_some_and(|name| name == "kubernetes-vault-controller");
    match var_os("ROCKSDB_LIB_DIR") {
        None if is_program => println!(
            "cargo::warning=RocksDB is compiled now, which takes 13 minutes on two cores. A prebuilt library avoids \
             this: see docs/contributing/building.md"
        ),
        // Lets the program find a shared library at run time.
        Some(dir) if var_os("ROCKSDB_STATIC").is_none() => {
            println!("cargo::rustc-link-arg=-Wl,-rpath,{}", dir.display());
        }
        _ => {}
    }
}
