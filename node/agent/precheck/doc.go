// Package precheck detects tasks that no agent could start, so that the built-in schedulers can reject their
// definitions when they are submitted. It calls the same parsers that the agent uses at launch, and does no I/O. It
// does not check anything that depends on a node's settings or files, such as host paths, secrets and users.
package precheck
