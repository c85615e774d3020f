# Hadoop's usual configuration directory, which all daemons and clients mount.
name: /data/hadoop
from: files/conf
