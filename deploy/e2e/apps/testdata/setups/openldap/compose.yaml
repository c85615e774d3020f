services:
  ldap: {image: catalogue/openldap, restart: always, volumes: ["data:/var/lib/ldap"]}
volumes: {data: }
