# slapd listens only on the address of its host name, and clients use the service's name.
write() { printf 'dn: cn=%s,o=shop\nobjectClass: device\n' "$1" | inside ldap ldapadd -H ldap://ldap -D cn=admin,o=shop -w example; }
read_all() { inside ldap ldapsearch -x -H ldap://ldap -b o=shop; }
