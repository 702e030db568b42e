//! How the controller's memory is set up and given back. Both calls of glibc have no safe wrapper, so this package
//! may use `unsafe`.

/// Makes all threads share one heap. Call it first in `main`, because existing heaps stay. Returns whether it worked.
///
/// glibc gives threads their own heaps, up to eight for each core. A burst leaves free room in each that the others
/// cannot use: a fifth of what 5,000 pending pods cost. An environment variable does the same, but every user would
/// have to set it.
pub fn share() -> bool {
    #[cfg(target_env = "gnu")]
    {
        // SAFETY: mallopt(3) takes two numbers and no pointer, and no other thread runs yet.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, 1) == 1 }
    }

    #[cfg(not(target_env = "gnu"))]
    true
}

/// Exits, and leaves all memory to the kernel. Buffered output is not flushed.
///
/// A normal exit destroys the static objects of RocksDB. A thread that still opens, uses or closes the storage would
/// then abort the process, and the exit code would be lost.
pub fn exit_without_destructors(code: u8) -> ! {
    #[cfg(target_env = "gnu")]
    {
        // SAFETY: _exit(2) takes a number, and runs no code of this process.
        unsafe { libc::_exit(code.into()) }
    }

    #[cfg(not(target_env = "gnu"))]
    std::process::exit(code.into())
}

#[cfg(all(test, target_env = "gnu"))]
mod tests {
    use std::process::Command;

    #[test]
    fn glibc_shares_the_heap() {
        assert!(super::share());
    }

    #[test]
    fn no_destructor_runs_at_the_exit() {
        extern "C" fn destructor() {
            std::process::abort();
        }

        const IS_CHILD: &str = "KV_EXITING_CHILD";

        if std::env::var_os(IS_CHILD).is_some() {
            // SAFETY: the function lives as long as the process. C++ registers its destructors in the same list.
            assert_eq!(unsafe { libc::atexit(destructor) }, 0);
            super::exit_without_destructors(7);
        }

        let mut child = Command::new(std::env::current_exe().unwrap());
        child.arg("no_destructor_runs_at_the_exit").env(IS_CHILD, "1");
        assert_eq!(child.output().unwrap().status.code(), Some(7));
    }
}
