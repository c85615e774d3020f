// Package s3 stores backups in a bucket. It adds confirmed multipart uploads, resumed downloads and listings to the
// requests of package s3client. It takes its settings only from its caller, and never from the environment.
package s3
