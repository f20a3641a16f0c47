// A library that is preloaded into every process of a test machine, so that a test can skip ahead
// in time (see test/soak/old-age.test.ts). The test writes the number of skipped seconds to the
// file /mnt/share/time, and the functions below replace those of libc in order to add that number.
//
// We shift /proc/uptime, all of Node's clocks, and the monotonic clock of our Perl helpers, which
// has to agree with Node's. We leave systemd's clocks alone, because it passes absolute times to
// the kernel, whose clocks haven't moved.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

// The contents of /mnt/share/time, mapped into memory so that we see the test's changes at once.
// `booted_at_s` is the time on the real monotonic clock at which the fake uptime was zero.
static volatile struct { int64_t booted_at_s, skipped_s; } *shared;
static int is_node;

__attribute__((constructor)) static void map_file(void) {
  int file = openat(AT_FDCWD, "/mnt/share/time", O_RDONLY);
  shared = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
  close(file);
  is_node = strcmp(program_invocation_short_name, "node") == 0;
}

// Reads a clock without shifting it.
static int real_time(clockid_t clock, struct timespec *now) {
  static int (*real)(clockid_t, struct timespec *);
  if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
  return real(clock, now);
}

// Returns how many seconds libc's clocks are shifted in this process, which is 0 unless it is Node.
static int64_t shift_s(void) {
  return is_node ? shared->skipped_s : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = real_time(clock, now);
  now->tv_sec += shift_s();
  return result;
}

// Shifts the monotonic clock for our Perl helpers, which read it with a raw system call.
long syscall(long number, ...) {
  va_list rest;
  va_start(rest, number);
  long args[6];
  for (int i = 0; i < 6; i++) args[i] = va_arg(rest, long);
  va_end(rest);
  static typeof(syscall) *real;
  if (!real) real = dlsym(RTLD_NEXT, "syscall");
  long result = real(number, args[0], args[1], args[2], args[3], args[4], args[5]);
  if (number == SYS_clock_gettime && args[0] == CLOCK_MONOTONIC)
    ((struct timespec *)args[1])->tv_sec += shared->skipped_s;
  return result;
}

int gettimeofday(struct timeval *restrict result, void *restrict zone) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  TIMESPEC_TO_TIMEVAL(result, &now);
  return 0;
}

// Converts the deadline `at` from the shifted clock back to the real one. Otherwise, Node's
// Atomics.wait() would wait for all the years that we have skipped.
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *at) {
  typeof(pthread_cond_timedwait) *real = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
  return real(cond, mutex, &(struct timespec){at->tv_sec - shift_s(), at->tv_nsec});
}

// Opens a file as usual, except that /proc/uptime becomes a pipe that contains the fake uptime.
int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  mode_t mode = va_arg(rest, mode_t);
  va_end(rest);
  if (strcmp(path, "/proc/uptime") != 0) return openat(AT_FDCWD, path, flags, mode);

  struct timespec now;
  real_time(CLOCK_MONOTONIC, &now);
  long uptime_s = now.tv_sec - shared->booted_at_s + shared->skipped_s;
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return -1;
  dprintf(ends[1], "%ld.%02ld 0.00\n", uptime_s, now.tv_nsec / 10000000);
  close(ends[1]);
  return ends[0];
}
