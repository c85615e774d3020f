package tasklabel

// Overcommitted is "true" for a task whose memory limit is larger than what it counts towards its group's quota. If
// its node runs out of memory, the kernel kills it before the ordinary tasks.
const Overcommitted = "muster.overcommitted"
