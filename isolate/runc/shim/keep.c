// The process that stays alongside a running task. The starter re-executes its own binary, and this code runs before
// the Go runtime starts, so it needs only a few pages of memory. It copies the container's output, waits for the
// container to exit, records the exit and removes the cgroups. For harder cases, such as nested containers or a full
// disk, it executes the Go program. See end in keep.go.
//
// argv: program "muster-keep" DIRECTORY FILES OOM PEAK [CGROUP…]
//	DIRECTORY is the container's directory, OOM and PEAK are the kernel's files with the OOM kill count and
//	the peak memory usage, and CGROUP… are the container's cgroups. Without them, the Go program cleans up.
//
// FILES lists these descriptors, separated by spaces:
//	the socket to the init process, see init.c
//	the container's lock file
//	a pidfd of the container's first process
//	optionally, a pipe and its log file for each of stdout and stderr

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static int init_socket, lock, first_process;
static struct output { int pipe, log, failing; } outputs[2] = {{-1, -1, 0}, {-1, -1, 0}};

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
	if (pwrite(lock, text, size, 0) != size)
		dprintf(2, "muster-shim: write to a container's lock: %s\n", strerror(errno));
}

// copy copies one chunk of output to its log file, and returns its size. It discards output that cannot be written, so
// that a full disk does not block the container.
static ssize_t copy(struct output *o) {
	static char text[16 << 10];
	ssize_t n = read(o->pipe, text, sizeof text);
	if (n == 0) { // all writers have closed the pipe
		close(o->pipe);
		o->pipe = -1;
	}
	for (ssize_t done = 0, now; done < n; done += now) {
		if ((now = write(o->log, text + done, n - done)) <= 0) {
			if (!o->failing)
				dprintf(2, "muster-shim: failed to save output: %s\n", strerror(errno));
			o->failing = 1; // never reset, because the shims' log is not rotated
			break;
		}
	}
	return n;
}

// drain copies the output that is in the pipe now. It does not wait for EOF, because a process outside the container
// may have the pipe open.
static void drain(struct output *o) {
	int left;
	if (o->pipe < 0 || ioctl(o->pipe, FIONREAD, &left))
		return;
	for (ssize_t n; left > 0 && (n = copy(o)) > 0;)
		left -= n;
}

// await copies output until fd is readable.
static void await(int fd) {
	for (;;) {
		struct pollfd ready[3] = {{outputs[0].pipe, POLLIN, 0}, {outputs[1].pipe, POLLIN, 0}, {fd, POLLIN, 0}};
		if (poll(ready, 3, -1) < 0)
			continue;
		for (int i = 0; i < 2; i++)
			if (ready[i].revents)
				copy(&outputs[i]);
		if (ready[2].revents)
			return;
	}
}

// watch waits until the first process has exited, and returns the command's wait status, or SIGKILL if it is unknown.
static int watch(void) {
	struct { char kind[4]; int32_t value; } message;
	int status = SIGKILL, reported = 0;
	for (;;) {
		await(init_socket);
		if (read(init_socket, &message, sizeof message) != sizeof message) // each report is sent in a single write
			break;
		if (message.kind[0] == 'X')
			status = message.value, reported = 1;
	}
	await(first_process);
	const idtype_t by_pidfd = 3; // P_PIDFD, which older C libraries lack
	siginfo_t child; // the first process is a child only if the starter has become this process
	if (waitid(by_pidfd, first_process, &child, WEXITED) == 0 && !reported)
		status = child.si_code == CLD_EXITED ? W_EXITCODE(child.si_status, 0) : child.si_status;
	return status;
}

// watch_with_output is watch for a container whose output is copied.
static int watch_with_output(void) {
	// A shutdown may send SIGTERM to all processes. Delay it, or the container would get SIGPIPE while it saves its data.
	sigset_t term;
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);

	// Write as the container's user, who owns the pipes. On ext4, root could use the reserved blocks and exceed quotas.
	struct __user_cap_header_struct head = {_LINUX_CAPABILITY_VERSION_3, 0};
	struct __user_cap_data_struct held[2], reduced[2];
	struct stat owner;
	int failed = fstat(outputs[0].pipe, &owner) || syscall(SYS_capget, &head, held);
	uid_t own = setfsuid(failed ? (uid_t)-1 : owner.st_uid);
	memcpy(reduced, held, sizeof held);
	reduced[0].effective = reduced[1].effective = 0;
	if (failed || syscall(SYS_capset, &head, reduced))
		dprintf(2, "muster-shim: drop privileges: %s\n", strerror(errno));

	int status = watch();
	drain(&outputs[0]);
	drain(&outputs[1]);

	setfsuid(own);
	if (!failed && syscall(SYS_capset, &head, held))
		dprintf(2, "muster-shim: restore privileges: %s\n", strerror(errno));
	sigprocmask(SIG_UNBLOCK, &term, NULL);
	return status;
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
	int held = memfd_create("exit.json", MFD_CLOEXEC); // the disk may hang; see state.HoldExit
	if (held < 0 || write(held, text, size) != size || chdir(dir))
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
	if (argc < 6 || sscanf(argv[3], "%d %d %d %d %d %d %d", &init_socket, &lock, &first_process,
	                       &outputs[0].pipe, &outputs[0].log, &outputs[1].pipe, &outputs[1].log) < 3)
		_exit(2);
	char *dir = argv[2], **cgroups = argv + 6;
	prctl(PR_SET_NAME, "muster-shim");
	hold();
	int status = outputs[0].pipe < 0 ? watch() : watch_with_output();
	int code = WIFEXITED(status) ? WEXITSTATUS(status) : 0, signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
	crash_at("shim: end seen");
	int oom = figure(argv[4], "oom_kill ") > 0;
	if (!*cgroups || has_below(cgroups) || record(dir, code, signal, oom, figure(argv[5], ""))) {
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
