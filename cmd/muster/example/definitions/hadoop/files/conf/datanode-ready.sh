#!/bin/sh
# Succeeds if this DataNode has reported its blocks, and the NameNode lists it as live.
set -e
query() { curl --silent --show-error --fail --max-time 4 "http://$1/jmx?qry=Hadoop:service=$2"; }
query 127.0.0.1:9864 'DataNode,name=DataNodeActivity*' | grep -q '"BlockReportsNumOps" : [1-9]'
query namenode:9870 NameNode,name=NameNodeInfo | grep '"LiveNodes"' | grep -qF "$(hostname):9866"
