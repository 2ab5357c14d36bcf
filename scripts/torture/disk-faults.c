/*
 * A disk that fails on command. Preloaded into a node, it stands before what reads, writes and syncs regular files.
 * The file that BALSA_DISK_FAULTS names has six numbers and a text, and another process may change them at any time:
 *
 *   0  milliseconds that each write and sync takes longer
 *   1  how many syncs fail from now on; -1: all
 *   2  how many writes fail from now on; -1: all
 *   3  1: a sync does nothing, and says that it is done
 *   4  how many reads fail from now on; -1: all
 *   5  how many calls have failed
 *   6  a shell pattern for the paths whose calls fail; empty: all
 */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { DELAY, SYNCS, WRITES, IGNORED, READS, FAILED, FIELDS };
enum { PATH_BYTES = 1024 };

static volatile int *faults;

__attribute__((constructor)) static void attach(void) {
  const char *path = getenv("BALSA_DISK_FAULTS");
  int file = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
  if (file < 0) return;
  void *mapped = mmap(NULL, FIELDS * sizeof(int) + PATH_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped != MAP_FAILED) faults = mapped;
  close(file);
}

static int matches(int file) {
  const char *pattern = (const char *)&faults[FIELDS];
  if (pattern[0] == 0) return 1;
  char link[32], path[PATH_BYTES] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  return readlink(link, path, sizeof path - 1) > 0 && fnmatch(pattern, path, FNM_PATHNAME) == 0;
}

/* Whether this call is to fail. It waits first, until the delay is over or taken back. */
static int fails(int file, int field) {
  struct stat status;
  if (faults == NULL || (field == READS && faults[READS] == 0)) return 0;
  if (fstat(file, &status) != 0 || !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode))) return 0;
  const struct timespec step = {0, 10 * 1000 * 1000};
  for (int waited = 0; waited < faults[DELAY]; waited += 10) nanosleep(&step, NULL);
  if (faults[field] == 0 || !matches(file)) return 0;
  int left = faults[field];
  while (left > 0 && !__sync_bool_compare_and_swap(&faults[field], left, left - 1)) left = faults[field];
  if (left == 0) return 0;
  __sync_fetch_and_add(&faults[FAILED], 1);
  errno = EIO;
  return 1;
}

#define BEFORE(result, name, field, parameters, arguments)                       \
  result name parameters {                                                       \
    static result(*next) parameters;                                             \
    if (next == NULL) next = (result(*) parameters)dlsym(RTLD_NEXT, #name);      \
    if (fails(file, field)) return -1;                                           \
    if (field == SYNCS && faults != NULL && faults[IGNORED] != 0) return 0;      \
    return next arguments;                                                       \
  }

BEFORE(int, fsync, SYNCS, (int file), (file))
BEFORE(int, fdatasync, SYNCS, (int file), (file))
BEFORE(ssize_t, write, WRITES, (int file, const void *from, size_t bytes), (file, from, bytes))
BEFORE(ssize_t, writev, WRITES, (int file, const struct iovec *from, int count), (file, from, count))
BEFORE(ssize_t, pwrite, WRITES, (int file, const void *from, size_t bytes, off_t at), (file, from, bytes, at))
BEFORE(ssize_t, pwrite64, WRITES, (int file, const void *from, size_t bytes, off64_t at), (file, from, bytes, at))
BEFORE(ssize_t, pwritev, WRITES, (int file, const struct iovec *from, int count, off_t at), (file, from, count, at))
BEFORE(ssize_t, pwritev64, WRITES, (int file, const struct iovec *from, int count, off64_t at), (file, from, count, at))
BEFORE(ssize_t, read, READS, (int file, void *to, size_t bytes), (file, to, bytes))
BEFORE(ssize_t, readv, READS, (int file, const struct iovec *to, int count), (file, to, count))
BEFORE(ssize_t, pread, READS, (int file, void *to, size_t bytes, off_t at), (file, to, bytes, at))
BEFORE(ssize_t, pread64, READS, (int file, void *to, size_t bytes, off64_t at), (file, to, bytes, at))
BEFORE(ssize_t, preadv, READS, (int file, const struct iovec *to, int count, off_t at), (file, to, count, at))
BEFORE(ssize_t, preadv64, READS, (int file, const struct iovec *to, int count, off64_t at), (file, to, count, at))
