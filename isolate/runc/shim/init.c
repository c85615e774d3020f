// The init process of every container. It runs before the Go runtime starts, so it adds only a few pages of memory to
// each task.
//
// The kernel ignores signals to PID 1 of a namespace unless it has a handler for them, so SIGTERM would not stop a
// command that ran as PID 1. This process starts the command, forwards signals to it, reaps orphans and exits when the
// command does, which destroys the namespace.
//
// As "muster-debug", it joins the namespaces of another container. Only the command enters that container's PID
// namespace. See joining in debug.go.
//
// As "muster-reaper", it is like "muster-debug", but starts the command from a second process inside that namespace,
// because a subreaper adopts only the orphans of its own namespace. That process kills and reaps all descendants of the
// command when the command exits or SIGTERM arrives, so that none remains as a zombie of the other container's PID 1.
//
// As "muster-first", it replaces itself with the command, which then handles signals and orphans itself.
//
// As "muster-docker", it stays accessible through /proc, because cron jobs in Docker images write to /proc/1/fd/1.
//
// If PATH is empty, there is no command. The process then keeps the container alive for its nested containers until a
// signal stops it.
//
// argv: program MODE PATH ARG0 [ARG…], where MODE is "muster-init" or one of the modes above
// fd 3: the binary itself, closed immediately unless it is the command
// fd 4: a socket to the shim
// fd 5: in debug mode, a pidfd of the other container's init process
//
// The shim sends the number of resource limits, the limits, the length of the seccomp filter in bytes, and the filter.
// In debug mode, it first sends the identity, the working directory and the environment, each prefixed with its length.
//
// This process sends reports that consist of a kind and a number:
//
//	'N' errno from joining the namespaces
//	'D' errno from changing the working directory
//	'I' errno from switching the identity
//	'L' errno from setting the limits
//	'F' errno from installing the filter
//	'E' errno from exec
//	'S' the command has started
//	'X' wait status of the command

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/keyctl.h>
#include <linux/openat2.h>
#include <linux/seccomp.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PROGRAM = 3, REPORT = 4, PARENT = 5, MAX_FILTER = 4096, MAX_LIMITS = RLIM_NLIMITS };

// As a PATH, this selects the binary itself. See session.Helper.
static const char HELPER[] = "muster:helper";

extern char **environ;

static void report(char kind, int32_t value) {
	struct { char kind[4]; int32_t value; } message = {{kind}, value};
	while (write(REPORT, &message, sizeof message) < 0 && errno == EINTR) {
	}
}

static int receive(void *to, size_t size) {
	for (size_t have = 0; have < size;) {
		ssize_t n = read(REPORT, (char *)to + have, size - have);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? errno : EPIPE;
		have += n;
	}
	return 0;
}

// The command's resource limits. They are applied last, so that a low limit cannot break this process's own setup.
static struct { uint64_t resource, soft, hard; } limits[MAX_LIMITS];
static uint32_t limited;

static int receive_limits(void) {
	int failed = receive(&limited, sizeof limited);
	if (failed)
		return failed;
	if (limited > MAX_LIMITS)
		return E2BIG;
	return receive(limits, limited * sizeof limits[0]);
}

static int limit(void) {
	for (uint32_t i = 0; i < limited; i++) {
		struct rlimit r = {limits[i].soft, limits[i].hard};
		if (setrlimit(limits[i].resource, &r))
			return errno;
	}
	return 0;
}

// confine receives the seccomp filter and installs it. It returns 0 or an errno.
static int confine(void) {
	static struct sock_filter code[MAX_FILTER];
	uint32_t size;
	int failed = receive(&size, sizeof size);
	if (failed || size == 0)
		return failed;
	if (size > sizeof code)
		return E2BIG;
	failed = receive(code, size);
	if (failed)
		return failed;
	struct sock_fprog filter = {size / sizeof code[0], code};
	return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) ? errno : 0;
}

// part receives one length-prefixed part of the message into a buffer that is never freed.
static int part(void **to, uint32_t *size) {
	int failed = receive(size, sizeof *size);
	if (failed)
		return failed;
	*to = malloc(*size + 1);
	if (*to == NULL)
		return ENOMEM;
	return receive(*to, *size);
}

struct identity {
	uint64_t bounding, effective, permitted, inheritable, ambient;
	uint32_t namespaces, no_new_rights, uid, gid, groups[];
};
enum { IDENTITY = offsetof(struct identity, groups) };

// become switches to the given user and capabilities, and returns 0 or an errno. The order of the steps follows
// finalizeNamespace in libcontainer/init_linux.go.
static int become(const struct identity *who, size_t groups) {
	for (int c = 0; c < 64; c++)
		if (!(who->bounding >> c & 1) && prctl(PR_CAPBSET_DROP, c, 0, 0, 0) && errno != EINVAL)
			return errno;
	if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) || setgroups(groups, who->groups) ||
	    setresgid(who->gid, who->gid, who->gid) || setresuid(who->uid, who->uid, who->uid) ||
	    prctl(PR_SET_KEEPCAPS, 0, 0, 0, 0))
		return errno;
	struct __user_cap_header_struct head = {_LINUX_CAPABILITY_VERSION_3, 0};
	struct __user_cap_data_struct data[2];
	for (int i = 0; i < 2; i++) {
		data[i].effective = who->effective >> 32 * i;
		data[i].permitted = who->permitted >> 32 * i;
		data[i].inheritable = who->inheritable >> 32 * i;
	}
	if (syscall(SYS_capset, &head, data))
		return errno;
	for (int c = 0; c < 64; c++)
		if (who->ambient >> c & 1 && prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, c, 0, 0))
			return errno;
	return who->no_new_rights && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) ? errno : 0;
}

// split builds an environment array from a sequence of NUL-terminated variables.
static char **split(char *text, uint32_t size) {
	uint32_t n = 0;
	for (uint32_t i = 0; i < size; i++)
		n += text[i] == 0;
	char **env = calloc(n + 1, sizeof *env);
	if (env == NULL)
		return NULL;
	for (uint32_t i = 0, at = 0; i < n; i++, at += strlen(text + at) + 1)
		env[i] = text + at;
	return env;
}

static void give_up(char kind, int failed) {
	report(kind, failed);
	_exit(127);
}

// receive_restrictions receives the limits, and installs the seccomp filter.
static void receive_restrictions(void) {
	int failed = receive_limits();
	if (failed)
		give_up('L', failed);
	failed = confine();
	if (failed)
		give_up('F', failed);
}

// join moves this process into another container, and applies that container's restrictions.
static void join(void) {
	// The container's processes may see this process as soon as it has joined. They must not be able to read its memory
	// or open files.
	prctl(PR_SET_DUMPABLE, 0);
	void *who, *dir, *env;
	uint32_t whoSize, dirSize, envSize;
	int failed = part(&who, &whoSize);
	if (!failed)
		failed = part(&dir, &dirSize);
	if (!failed)
		failed = part(&env, &envSize);
	if (!failed && (whoSize < IDENTITY || dirSize == 0))
		failed = EBADMSG;
	if (!failed && (environ = split(env, envSize)) == NULL)
		failed = ENOMEM;
	if (failed)
		give_up('I', failed);
	// Leave the daemon's session keyring, in case the container may use keyctl. If this process is denied keyctl, so
	// are its children.
	if (syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL) < 0 && errno != ENOSYS && errno != EPERM)
		give_up('I', errno);
	if (setns(PARENT, ((struct identity *)who)->namespaces))
		give_up('N', errno);
	close(PARENT);
	// This process still has all capabilities, so a link such as /proc/PID/root could lead it out of the container.
	struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_NO_MAGICLINKS};
	int cwd = syscall(SYS_openat2, AT_FDCWD, dir, &how, sizeof how);
	if (cwd < 0 || fchdir(cwd))
		give_up('D', errno);
	close(cwd);
	int filter_needs_admin = !((struct identity *)who)->no_new_rights;
	if (filter_needs_admin)
		receive_restrictions();
	failed = become(who, (whoSize - IDENTITY) / sizeof(uint32_t));
	if (failed)
		give_up('I', failed);
	prctl(PR_SET_DUMPABLE, 0); // changing the user resets the flag to fs.suid_dumpable
	if (!filter_needs_admin)
		receive_restrictions();
}

// A zeroed struct sigaction, which selects the default action in every kernel layout of that struct.
static const long usual[8];

// become_command applies the limits and executes the command. It returns only on failure, with an errno, and sets kind
// to the kind of report to send.
static int become_command(const char *path, char **argv, const sigset_t *mask, volatile char *kind) {
	setsid();
	ioctl(0, TIOCSCTTY, 0); // fails harmlessly if stdin is not a terminal
	*kind = 'L';
	int failed = limit();
	if (failed)
		return failed;
	// A daemon started by nohup, a shell or make ignores some signals, and the command would inherit that. Use the raw
	// system call, because the C library's wrapper excludes two signals.
	for (int sig = 1; sig <= 64; sig++)
		syscall(SYS_rt_sigaction, sig, usual, NULL, 8);
	sigprocmask(SIG_SETMASK, mask, NULL);
	*kind = 'E';
	if (strcmp(path, HELPER) == 0)
		syscall(SYS_execveat, PROGRAM, "", argv, (char *[]){"GOMAXPROCS=1", NULL}, AT_EMPTY_PATH);
	else
		execvp(path, argv);
	return errno;
}

// start runs the command and returns its PID, or -errno. vfork blocks this process until the child has called exec or
// failed.
static pid_t start(const char *path, char **argv, const sigset_t *mask, volatile char *kind) {
	volatile int failed = 0;
	*kind = 'E';
	pid_t pid = vfork();
	if (pid == 0) {
		failed = become_command(path, argv, mask, kind);
		_exit(127);
	}
	if (pid < 0)
		return -errno;
	if (failed) {
		waitpid(pid, NULL, 0);
		return -failed;
	}
	return pid;
}

// hide_arguments moves the arguments out of /proc/PID/cmdline. A check such as "pgrep -f server" would otherwise find
// this process. It returns 0 or an errno.
static int hide_arguments(char **argv) {
	for (; *argv; argv++) {
		char *copy = strdup(*argv);
		if (copy == NULL)
			return ENOMEM;
		memset(*argv, 0, strlen(copy));
		*argv = copy;
	}
	return 0;
}

// enter_pid_namespace returns only in a child, which is a subreaper in the joined PID namespace.
static void enter_pid_namespace(char **argv) {
	int failed = hide_arguments(argv);
	if (failed)
		give_up('E', failed);
	pid_t child = fork();
	if (child < 0)
		give_up('E', errno);
	if (child == 0) {
		prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
		return;
	}
	for (int fd = 0; fd < PROGRAM; fd++)
		close(fd);
	int status = SIGKILL;
	waitpid(child, &status, 0);
	if (WIFSIGNALED(status)) // the child could not report it
		report('X', status);
	_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

// kill_children sends SIGKILL to the children of this process, and returns how many have received it.
static int kill_children(void) {
	char list[4096];
	int fd = open("/proc/thread-self/children", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return 0;
	ssize_t size = read(fd, list, sizeof list - 1);
	close(fd);
	list[size < 0 ? 0 : size] = 0;
	int killed = 0;
	char *end;
	for (char *at = list;; at = end) {
		long pid = strtol(at, &end, 10);
		if (pid <= 0 || *end != ' ') // a PID without its separator is truncated
			return killed;
		killed += kill(pid, SIGKILL) == 0;
	}
}

// reap_descendants kills one generation after another. The shim kills any process that this one may not signal.
static void reap_descendants(void) {
	for (int killed; (killed = kill_children()) > 0;)
		while (killed--)
			if (waitpid(-1, NULL, 0) < 0)
				return;
}

enum kind { INIT, FIRST, DOCKER, DEBUG, REAPER };

static void run(enum kind as, char **argv) {
	sigset_t all, none;
	sigfillset(&all);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &all, NULL);

	if (strcmp(argv[0], HELPER) == 0)
		fcntl(PROGRAM, F_SETFD, FD_CLOEXEC);
	else
		close(PROGRAM);
	fcntl(REPORT, F_SETFD, FD_CLOEXEC);
	prctl(PR_SET_NAME, "muster-init");
	prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0);
	prctl(PR_SET_TIMERSLACK, 50000, 0, 0, 0); // the kernel's default

	if (getpid() != 1) // adopt the container's orphans even without a PID namespace
		prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
	if (as == DEBUG || as == REAPER)
		join();
	else
		receive_restrictions();
	// Keep the command from inspecting this process through /proc or writing to its fd 4. In Docker mode, the command
	// could at worst report that it has exited.
	if (as != DOCKER)
		prctl(PR_SET_DUMPABLE, 0);
	if (as == REAPER)
		enter_pid_namespace(argv);
	char kind;
	if (as == FIRST) {
		int failed = become_command(argv[0], argv + 1, &none, &kind);
		give_up(kind, failed);
	}
	pid_t command = *argv[0] ? start(argv[0], argv + 1, &none, &kind) : 0;
	if (command < 0)
		give_up(kind, -command);
	report('S', 0);
	for (int fd = 0; fd < PROGRAM; fd++)
		if (as != DOCKER)
			close(fd);

	for (;;) {
		int sig = sigwaitinfo(&all, NULL);
		if (sig < 0)
			continue;
		if (command == 0 && (sig == SIGTERM || sig == SIGINT || sig == SIGHUP || sig == SIGQUIT)) {
			report('X', sig);
			_exit(128 + sig);
		}
		if (sig != SIGCHLD) {
			if (command)
				kill(command, as == REAPER && sig == SIGTERM ? SIGKILL : sig);
			continue;
		}
		for (;;) {
			int status;
			pid_t pid = waitpid(-1, &status, WNOHANG);
			if (pid <= 0)
				break;
			if (pid == command) {
				report('X', status);
				if (as == REAPER)
					reap_descendants();
				_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
			}
		}
	}
}

// muster_idle_user starts an idle process in a new user namespace, and returns its PID or -errno. The child is a copy
// of a Go process, so it must not run any runtime code.
pid_t muster_idle_user(void) {
	long pid = syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, 0, 0, 0, 0);
	if (pid != 0)
		return pid < 0 ? -errno : pid;
	syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
	for (;;)
		syscall(SYS_ppoll, NULL, 0, NULL, NULL, 0);
}

void muster_keep(int argc, char **argv); // keep.c

// muster_init runs before the Go runtime and dispatches on the arguments.
//
// For the shim, it disables transparent huge pages. They would make up most of the memory of the shim and the container
// setup, and take longer to clear than either runs. It also raises the timer slack to 4 ms, because a Go runtime thread
// polls every 20 µs after startup, which took an eighth of their CPU time. Both settings are restored for the command.
__attribute__((constructor)) static void muster_init(int argc, char **argv) {
	if (argc >= 4 && strcmp(argv[1], "muster-init") == 0)
		run(INIT, argv + 2);
	if (argc >= 4 && strcmp(argv[1], "muster-first") == 0)
		run(FIRST, argv + 2);
	if (argc >= 4 && strcmp(argv[1], "muster-docker") == 0)
		run(DOCKER, argv + 2);
	if (argc >= 4 && strcmp(argv[1], "muster-debug") == 0)
		run(DEBUG, argv + 2);
	if (argc >= 4 && strcmp(argv[1], "muster-reaper") == 0)
		run(REAPER, argv + 2);
	if (argc >= 2 && strcmp(argv[1], "muster-keep") == 0)
		muster_keep(argc, argv);
	if (argc >= 2 && strcmp(argv[0], "muster-shim") == 0) {
		prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
		prctl(PR_SET_TIMERSLACK, 4000 * 1000, 0, 0, 0);
#ifdef M_ARENA_MAX
		mallopt(M_ARENA_MAX, 1); // glibc would map, trim and later unmap an arena for each thread of the Go runtime
#endif
	}
}
