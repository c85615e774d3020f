packages: [openssh-server]
files:
  /etc/ssh/sshd_config: |
    HostKey /keys/host
    AuthorizedKeysFile /keys/user.pub
    KexAlgorithms curve25519-sha256
    Subsystem sftp internal-sftp
    ChrootDirectory /home
  /entrypoint: |
    #!/bin/sh -e
    for key in /keys/host /keys/user; do [ -e $key ] || ssh-keygen -q -t ed25519 -N '' -f $key; done
    exec /usr/sbin/sshd -D -e
run: |
  add-user sshd 100 /var/empty
  add-user upload 1000 /home/upload
  mkdir /run/sshd /keys
config: {Cmd: [/entrypoint]}
