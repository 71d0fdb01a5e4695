// Makes a local disk behave like one of a CI runner, or like a network drive. A program gets it through LD_PRELOAD.
//
//   DISK_STALL=FILE   syncs wait while the file exists
//   DISK=log          so do writes to a file on standard output or error, which create FILE.seen
//   DISK=frozen       instead, making the directory of a suite process waits, and creates FILE.seen
//   DISK=nfs          a shared lock needs a file that is open for reading, and an exclusive one for writing
//   DISK=no-locks     locks below a directory named "results" fail
//   DISK=no-sockets   so do Unix sockets
//   DISK=other-host   the host has another name, sees no locks, and reaches no Unix socket
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static int is(const char *kind) { return getenv("DISK") && !strcmp(getenv("DISK"), kind); }

static int fail(int error) {
  errno = error;
  return -1;
}

static int is_in_results(int fd) {
  char link[64], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/results/");
}

static int after_stall(int fd) {
  const char *stall = getenv("DISK_STALL");
  while (stall && !is("frozen") && is_in_results(fd) && access(stall, F_OK) == 0) usleep(20000);
  return fd;
}

int fsync(int fd) { return REAL(fsync)(after_stall(fd)); }

int fdatasync(int fd) { return REAL(fdatasync)(after_stall(fd)); }

static void wait_visibly(void) {
  char seen[4096];
  while (access(getenv("DISK_STALL"), F_OK) == 0) {
    snprintf(seen, sizeof seen, "%s.seen", getenv("DISK_STALL"));
    close(open(seen, O_CREAT | O_WRONLY | O_CLOEXEC, 0644));
    usleep(20000);
  }
}

int mkdir(const char *path, mode_t mode) {
  if (is("frozen") && strstr(path, "/s1p")) wait_visibly();
  return REAL(mkdir)(path, mode);
}

ssize_t write(int fd, const void *bytes, size_t size) {
  struct stat file;
  if ((fd == 1 || fd == 2) && is("log") && fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) wait_visibly();
  return REAL(write)(fd, bytes, size);
}

int flock(int fd, int how) {
  struct stat file;
  int mode = fcntl(fd, F_GETFL) & O_ACCMODE;
  int has_wrong_mode = ((how & LOCK_EX) && mode == O_RDONLY) || ((how & LOCK_SH) && mode == O_WRONLY);
  if (is("nfs") && has_wrong_mode && fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) return fail(EBADF);
  if (is("no-locks") && is_in_results(fd)) return fail(ENOLCK);
  return is("other-host") ? 0 : REAL(flock)(fd, how);
}

int bind(int fd, const struct sockaddr_un *to, unsigned size) {
  return is("no-sockets") && to->sun_family == 1 ? fail(EPERM) : REAL(bind)(fd, to, size);
}

int connect(int fd, const struct sockaddr_un *to, unsigned size) {
  return is("other-host") && to->sun_family == 1 ? fail(ECONNREFUSED) : REAL(connect)(fd, to, size);
}

int gethostname(char *name, size_t size) {
  return is("other-host") ? snprintf(name, size, "other-host") < 0 : REAL(gethostname)(name, size);
}
