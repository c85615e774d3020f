package format

// ReplaceCmdVariable, if "true" in a task's environment, makes the task's arguments replace the whole CMD of an image
// without an entrypoint, as in Docker. In Mesos, they follow its first word.
const ReplaceCmdVariable = "MUSTER_ARGS_REPLACE_CMD"
