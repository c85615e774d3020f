// Package isolate runs tasks in containers. A Spec describes what one container may see and use, and a Driver runs it.
// Every Driver operation is idempotent, so a daemon that was killed partway through can repeat it.
package isolate
