#!/bin/sh
# Succeeds if the cluster is up, and this node is a replica in sync or a master with hash slots.
redis-cli cluster info | grep cluster_state:ok || { echo 'the cluster is down'; exit 1; }
redis-cli info replication | grep master_link_status:up && exit 0
redis-cli cluster nodes | grep 'myself,master.* connected [0-9]' && exit 0
echo 'this node has not synced with its master'
exit 1
