packages: [slapd, ldap-utils]
omit: [libperl*]
files:
  /etc/ldap/slapd.conf: |
    include /etc/ldap/schema/core.schema
    modulepath /usr/lib/ldap
    moduleload back_mdb
    database mdb
    directory /var/lib/ldap
    suffix o=shop
    rootdn cn=admin,o=shop
    rootpw example
  /entrypoint: |
    #!/bin/sh -e
    ulimit -n 1024 # slapd allocates memory for each possible descriptor
    [ -e /var/lib/ldap/data.mdb ] ||
      printf 'dn: o=shop\nobjectClass: organization\n' | gosu openldap slapadd -f /etc/ldap/slapd.conf
    exec slapd -f /etc/ldap/slapd.conf -h "ldap://$HOSTNAME" -u openldap -d none
run: add-user openldap 911 /var/lib/ldap
config: {Cmd: [/entrypoint], Volumes: {/var/lib/ldap: {}}}
