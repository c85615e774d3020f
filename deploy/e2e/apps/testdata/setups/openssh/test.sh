# An SFTP server uses chroot and its own seccomp filter. It shares a volume of keys with its client.
sftp() { inside client sftp -b - -i /keys/user -o StrictHostKeyChecking=accept-new -o ConnectTimeout=5 upload@sftp <<<"$1"; }
write() { sftp "put /etc/passwd /upload/$1"; }
read_all() { sftp 'ls /upload'; }
