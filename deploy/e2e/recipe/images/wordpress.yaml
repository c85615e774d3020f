packages: [apache2-bin, libapache2-mod-php, php-mysql, php-xml, wordpress]
omit: [apache2, default-mysql-client, libmagic*, php*-cli, php-gd, php-getid3]
files:
  /etc/apache2/apache2.conf: |
    LoadModule mpm_prefork_module /usr/lib/apache2/modules/mod_mpm_prefork.so
    LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
    LoadModule dir_module /usr/lib/apache2/modules/mod_dir.so
    Include mods-available/php*.load
    Include mods-available/php*.conf
    Listen 80
    User www-data
    Group www-data
    PidFile /run/apache2.pid
    ErrorLog /dev/stderr
    TransferLog /dev/stdout
    DocumentRoot /var/www/html
    DirectoryIndex index.php
  /usr/share/wordpress/wp-config.php: |
    <?php
    foreach (['DB_HOST', 'DB_NAME', 'DB_USER', 'DB_PASSWORD'] as $name) define($name, getenv("WORDPRESS_$name"));
    define('WP_HTTP_BLOCK_EXTERNAL', true);
    define('DISABLE_WP_CRON', true);
    $table_prefix = 'wp_';
    require_once ABSPATH . 'wp-settings.php';
  /usr/local/bin/docker-entrypoint.sh: |
    #!/bin/sh -e
    if [ ! -e index.php ]; then
      cp -R /usr/share/wordpress/. .
      chown -R www-data: .
    fi
    rm -f /run/apache2.pid
    exec "$@"
run: |
  printf 'extension=%s\n' mysqlnd mysqli ctype xml >"$(echo /etc/php/*/apache2)/php.ini"
  install -d -o www-data /var/www/html
  # Only browsers need these.
  rm -r /usr/share/wordpress/{.htaccess,wp-{admin,includes}/{js,images},wp-admin/css,wp-includes/css/dist}
  rm -rf /usr/share/zoneinfo/{right,posix}
config:
  Entrypoint: [docker-entrypoint.sh]
  Cmd: [apache2, -DFOREGROUND]
  WorkingDir: /var/www/html
  StopSignal: SIGWINCH
  Volumes: {/var/www/html: {}}
