// Package fetch downloads a command's URIs into its sandbox before the command runs. It supports HTTP, FTP, S3, HDFS
// and local files, caches downloads on request, and unpacks archives. All writes to the sandbox are made as the task's
// user.
package fetch
