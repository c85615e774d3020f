package release

// Benchmarks selects the rows of deploy/bench that must not be worse than in the last release. A comparison runs a row 8
// to 32 times, so it leaves out those that take minutes. It also leaves out those whose value can be zero.
const Benchmarks = `decide/decline-* decide/quota-* decide/multiframework decide/freed-to-offer-10k
	decide/reregister-40k decide/register-10k decide/state-40k
	run/accept-to-running run/tasks-1000 run/cpu-per-container run/memory-per-task
	run/idle-private run/idle-cpu run/cli* run/start-to-first-task service/replace service/memory-1000
	nomad/submit-to-running nomad/short-tasks swarm/* network/throughput network/first-packet
	survive/leader-killed survive/voter-lost survive/daemon-killed-100 mesh/heartbeats-10k measure/poll-1000`

// ShortBenchmarks selects the rows that the release check compares. They take seconds, and need only the two binaries.
const ShortBenchmarks = "run/accept-to-running run/cli run/start-to-first-task"
