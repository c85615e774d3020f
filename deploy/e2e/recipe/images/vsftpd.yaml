packages: [vsftpd]
run: |
  add-user ftp 101 /srv/ftp
  chown root /srv/ftp
  echo listen=YES >/etc/vsftpd.conf
  install -d -o ftp /srv/ftp/scans
  mkdir -p /run/vsftpd/empty
config: {Entrypoint: [vsftpd]}
