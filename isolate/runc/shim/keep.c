// The process that stays alongside a running task. The starter re-executes its own binary, and this code runs before
// the Go runtime starts, so it needs only a few pages of memory. It waits for the container to exit, records the exit
// and removes the cgroups. For harder cases, such as nested containers or a full disk, it executes the Go program. See
// end in keep.go.
//
// argv: program "muster-keep" DIRECTORY OOM PEAK CGROUP…
//	DIRECTORY is the container's directory, OOM and PEAK are the kernel's files with the OOM kill count and
//	the peak memory usage, and CGROUP… are the container's cgroups
// fd 3: the socket to the init process, see init.c
// fd 4: the container's lock file
// fd 5: a pidfd of the init process, which is not a child of this process

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { LINE = 3, LOCK = 4, FIRST = 5 };

static void crash_at(const char *step) {
#ifdef CRASHPOINTS
	const char *file = getenv("MUSTER_CRASH_AT");
	char at[64] = "";
	int fd = file ? open(file, O_RDONLY) : -1;
	if (fd < 0)
		return;
	if (read(fd, at, sizeof at - 1) > 0 && strncmp(at, step, strlen(step)) == 0 && unlink(file) == 0)
		kill(getpid(), SIGKILL);
	close(fd);
#else
	(void)step;
#endif
}

// hold writes this process's PID to the container's lock file. The starter also does this, but it might die first.
static void hold(void) {
	char text[16];
	int size = snprintf(text, sizeof text, "%-8d", getpid()); // same format as state.Hold
	if (pwrite(LOCK, text, size, 0) != size)
		dprintf(2, "muster-shim: write to a container's lock: %s\n", strerror(errno));
}

// watch waits until the init process has exited, and with it all other processes. It sets code and signal to the
// command's exit status, or to SIGKILL if no status was reported.
static void watch(int *code, int *signal) {
	struct { char kind[4]; int32_t value; } message;
	*code = 0, *signal = SIGKILL;
	for (;;) {
		ssize_t n = read(LINE, &message, sizeof message); // each report is sent in a single write
		if (n < 0 && errno == EINTR)
			continue;
		if (n != sizeof message)
			break;
		if (message.kind[0] != 'X')
			continue;
		*code = WIFEXITED(message.value) ? WEXITSTATUS(message.value) : 0;
		*signal = WIFSIGNALED(message.value) ? WTERMSIG(message.value) : 0;
	}
	struct pollfd first = {FIRST, POLLIN, 0};
	while (poll(&first, 1, -1) < 0 && errno == EINTR) {
	}
}

// figure returns the number that follows key in a cgroup file, or 0 if there is none. An empty key selects the first
// number.
static unsigned long long figure(const char *path, const char *key) {
	char text[1024];
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return 0;
	ssize_t n = read(fd, text, sizeof text - 1);
	close(fd);
	text[n < 0 ? 0 : n] = 0;
	for (char *line = text; line; line = strchr(line, '\n'), line += line != NULL)
		if (strncmp(line, key, strlen(key)) == 0)
			return strtoull(line + strlen(key), NULL, 10);
	return 0;
}

// moment formats the current time as Go encodes it in JSON. It avoids gmtime_r, which would load the time zone. The
// conversion from days since 1970 to a Gregorian date treats March as the first month of the year.
static void moment(char *to, size_t size) {
	struct timespec now;
	clock_gettime(CLOCK_REALTIME, &now);
	long days = now.tv_sec / 86400 + 719468, second = now.tv_sec % 86400; // since 0000-03-01
	long era = days / 146097, day = days % 146097;
	long year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
	day -= 365 * year + year / 4 - year / 100;
	long month = (5 * day + 2) / 153;
	snprintf(to, size, "%04ld-%02ld-%02ldT%02ld:%02ld:%02ld.%09ldZ",
	         era * 400 + year + (month >= 10), month < 10 ? month + 3 : month - 9, day - (153 * month + 2) / 5 + 1,
	         second / 3600, second / 60 % 60, second % 60, now.tv_nsec);
}

// sync_dir flushes the entries of the working directory to disk.
static int sync_dir(void) {
	int dir = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int failed = dir < 0 || fsync(dir);
	if (dir >= 0)
		close(dir);
	return failed;
}

// record writes exit.json, like state.Dir.WriteEnded. It returns nonzero on failure.
static int record(const char *dir, int code, int signal, int oom, unsigned long long peak) {
	static const char unfinished[] = ".exit.json-keep";
	char at[64], text[256];
	moment(at, sizeof at);
	int size = snprintf(text, sizeof text,
	                    "{\"Code\":%d,\"Signal\":%d,\"OOM\":%s,\"PeakMem\":%llu,\"Failed\":\"\",\"Lost\":\"\",\"At\":\"%s\"}",
	                    code, signal, oom ? "true" : "false", peak, at);
	if (chdir(dir))
		return 1;
	int fd = open(unfinished, O_CREAT | O_WRONLY | O_CLOEXEC, 0600); // see state.Dir.ReserveExit
	if (fd < 0)
		return 1;
	int failed = write(fd, text, size) != size || fsync(fd);
	failed |= close(fd) != 0;
	if (failed || rename(unfinished, "exit.json")) {
		unlink(unfinished);
		return 1;
	}
	return sync_dir();
}

// has_below reports whether any of the cgroups has child cgroups. See state.HasBelow.
static int has_below(char **cgroups) {
	struct stat s;
	for (; *cgroups; cgroups++)
		if (stat(*cgroups, &s) == 0 && s.st_nlink > 2)
			return 1;
	return 0;
}

// remove_cgroups removes the cgroups, retrying for up to 10 seconds. See state.Remove.
static int remove_cgroups(char **cgroups) {
	const long first = 1000 * 1000, most = 50 * first;
	long left = 10 * 1000 * first;
	for (; *cgroups; cgroups++)
		for (long wait = first; rmdir(*cgroups) && errno != ENOENT; wait = 2 * wait < most ? 2 * wait : most) {
			if (left <= 0) {
				dprintf(2, "muster-shim: remove cgroup: %s: %s\n", *cgroups, strerror(errno));
				return 1;
			}
			struct timespec pause = {0, wait};
			nanosleep(&pause, NULL);
			left -= wait;
		}
	return 0;
}

void muster_keep(int argc, char **argv) {
	if (argc < 5)
		_exit(2);
	char *dir = argv[2], **cgroups = argv + 5;
	prctl(PR_SET_NAME, "muster-shim");
	hold();
	int code, signal;
	watch(&code, &signal);
	crash_at("shim: end seen");
	int oom = figure(argv[3], "oom_kill ") > 0;
	if (has_below(cgroups) || record(dir, code, signal, oom, figure(argv[4], ""))) {
		char codes[16], signals[16];
		snprintf(codes, sizeof codes, "%d", code);
		snprintf(signals, sizeof signals, "%d", signal);
		execl("/proc/self/exe", "muster-shim", "end", dir, codes, signals, NULL);
		dprintf(2, "muster-shim: write down the end of a container: %s\n", strerror(errno));
		_exit(1);
	}
	crash_at("shim: end written");
	_exit(remove_cgroups(cgroups));
}
