packages: [nginx]
files:
  /etc/nginx/nginx.conf: |
    user www-data;
    pid /run/nginx.pid;
    error_log /var/log/nginx/error.log;
    events {}
    http { include /etc/nginx/conf.d/*.conf; }
run: |
  ln -s /dev/stdout /var/log/nginx/access.log
  ln -s /dev/stderr /var/log/nginx/error.log
  install -d -o www-data /srv/www
config: {Cmd: [nginx, -g, "daemon off;"], StopSignal: SIGQUIT}
