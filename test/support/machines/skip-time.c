// Preloaded into every process of a machine, so that a test can skip ahead in time.
// It moves /proc/uptime, Node's clocks, and the one that our Perl helpers share with Node. systemd
// stays in the present, because it hands absolute times to the kernel.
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

// The test's file. The uptime counts from `booted_at_s`, on the real monotonic clock.
static volatile struct { int64_t booted_at_s, skipped_s; } *shared;
static int is_node;

__attribute__((constructor)) static void map_file(void) {
  int file = openat(AT_FDCWD, "/mnt/share/time", O_RDONLY);
  shared = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
  close(file);
  is_node = strcmp(program_invocation_short_name, "node") == 0;
}

static int real_time(clockid_t clock, struct timespec *now) {
  static int (*real)(clockid_t, struct timespec *);
  if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
  return real(clock, now);
}

static int64_t shift_s(void) {
  return is_node ? shared->skipped_s : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = real_time(clock, now);
  now->tv_sec += shift_s();
  return result;
}

// This is how Perl reads a clock.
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

// Atomics.wait() would otherwise wait for all the years that we have skipped.
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *at) {
  typeof(pthread_cond_timedwait) *real = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
  return real(cond, mutex, &(struct timespec){at->tv_sec - shift_s(), at->tv_nsec});
}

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
