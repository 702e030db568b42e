// Preloaded into replicas: delays their syncs and moves their wall clock, as machine.rs says in a shared file.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile struct { int64_t sync_ms, clock_s; } *faults;

__attribute__((constructor)) static void map_faults(void) {
    int file = open(getenv("FAULTS"), O_RDONLY);
    faults = mmap(NULL, sizeof *faults, PROT_READ, MAP_SHARED, file, 0);
    if (faults == MAP_FAILED) abort();
    close(file);
}

static int slowly(long call, int file) {
    if (faults && faults->sync_ms) usleep(faults->sync_ms * 1000);
    return syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }
int fdatasync(int file) { return slowly(SYS_fdatasync, file); }

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (faults && clock == CLOCK_REALTIME) time->tv_sec += faults->clock_s;
    return result;
}
