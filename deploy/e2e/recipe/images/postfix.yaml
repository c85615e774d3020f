packages: [postfix]
omit: [cpio, e2fsprogs]
run: |
  add-user postfix 101 /var/lib/postfix
  add-user postdrop 102 /var/empty
  add-user vmail 5000 /var/vmail
  chgrp postdrop /usr/sbin/postdrop /usr/sbin/postqueue
  chmod g+s /usr/sbin/postdrop /usr/sbin/postqueue
  touch /etc/postfix/main.cf /etc/postfix/dynamicmaps.cf
  cp /usr/share/postfix/master.cf.dist /etc/postfix/master.cf
  postconf -F '*/*/chroot = n'
  ip link set lo up # Postfix needs an interface
  postfix check
config: {Cmd: [postfix, start-fg]}
