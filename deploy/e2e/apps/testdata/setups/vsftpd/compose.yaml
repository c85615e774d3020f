services:
  ftp:
    image: catalogue/vsftpd
    restart: always
    init: true
    command: -oanonymous_enable=YES -owrite_enable=YES -oanon_upload_enable=YES -oanon_other_write_enable=YES
      -opasv_min_port=21100 -opasv_max_port=21104
    ports: ["21:21", "21100-21104:21100-21104"]
    volumes: ["scans:/srv/ftp/scans"]
volumes: {scans: }
