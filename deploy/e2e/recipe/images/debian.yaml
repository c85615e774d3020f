# The base of all images. BusyBox provides the tools that no package does.
packages: [base-files, base-passwd, bash, busybox, coreutils, dash, gosu, libc-bin, libcap2-bin, libcrypt1, libssl3,
  libstdc++6, libsystemd0, netbase, zlib1g]
# Only installation scripts and init scripts need these.
omit: [adduser, awk, ca-certificates, debconf, debianutils, dpkg, init-system-helpers, iproute2, locales, logrotate,
  lsb-base, passwd, perl, procps, psmisc, runit-helper, sensible-utils, ssl-cert, systemd, sysvinit-utils, ucf]
files:
  /usr/local/bin/add-user: |
    #!/bin/sh -e
    # Usage: add-user NAME ID HOME
    echo "$1:*:$2:$2::$3:/bin/sh" >>/etc/passwd
    echo "$1:*:$2:" >>/etc/group
    install -d -o "$2" -g "$2" "$3"
run: |
  busybox --install -s /usr/bin
  cp /usr/share/base-passwd/passwd.master /etc/passwd
  cp /usr/share/base-passwd/group.master /etc/group
  cp /usr/share/libc-bin/nsswitch.conf /etc
  rm -rf /var/run
  ln -s /run /var/run
config: {Cmd: [bash]}
