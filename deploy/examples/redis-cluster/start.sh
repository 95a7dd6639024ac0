#!/bin/sh
# Runs one Redis node: SLOT=1|2 start.sh SHARD. The other node of its shard is its partner.
net=172.38.0
me=$net.$1$SLOT
partner=$net.$1$((3 - SLOT))
nodes="$net.11 $net.12 $net.21 $net.22 $net.31 $net.32"

query() { timeout 2 redis-cli -h "$@" 2>/dev/null; } # NODE COMMAND…
is_new() { query "$1" cluster info | grep -qw cluster_known_nodes:1; }
is_master() { query "$1" cluster nodes | grep -q 'myself,master.* connected [0-9]'; }
is_unassigned() { query "$1" cluster nodes | grep -q 'myself,master.* connected$'; }
is_replica() { query "$1" cluster nodes | grep -q myself,slave; }
is_in_sync() { query "$1" info replication | grep -q master_link_status:up; }

# Whether a replica has keys, or has synced with a master that had none.
has_data() {
  query "$1" info | grep -q -e '^db0:' -e '^master_link_down_since_seconds:[0-9]'
}

# A node that does not respond may have data, so all six must report that they are new.
create_cluster() {
  for node in $nodes; do is_new "$node" || return; done
  redis-cli --cluster create $net.11:6379 $net.21:6379 $net.31:6379 --cluster-yes
}

# An empty node only ever joins as its partner's replica. If neither has data, the shard stays down.
join_cluster() {
  until query "$me" ping | grep -q PONG; do sleep 0.2; done
  until is_master "$me" || is_replica "$me"; do
    if is_master "$partner"; then
      for node in $nodes; do is_master "$node" && query "$me" cluster meet "$node" 6379; done
      sleep 0.5
      query "$me" cluster replicate "$(query "$partner" cluster myid)"
    elif is_unassigned "$me" && is_replica "$partner" && has_data "$partner"; then
      # This node replaces a lost master. Redis cannot hold an election if it lost two at once.
      query "$partner" cluster failover takeover
    elif [ "$me" = $net.11 ]; then
      create_cluster
    fi
    sleep 0.5
  done
  until is_master "$me" || is_in_sync "$me"; do sleep 0.2; done
  until query "$me" acl setuser default +psync | grep -q OK; do sleep 0.2; done
}

# Redis marks a node as "noaddr" when a new node answers at its address.
forget_replaced_nodes() {
  for node in $nodes; do
    # A replica that is promoted twice within seconds can reuse an epoch that the others ignore.
    if query "$node" cluster nodes | grep -q 'noaddr.*connected [0-9]' && is_master "$partner"; then
      query "$partner" cluster bumpepoch
      sleep 3
    fi
    for id in $(query "$node" cluster nodes | grep 'noaddr.*connected$' | cut -d' ' -f1); do
      query "$node" cluster forget "$id"
    done
  done
}

# Masters ignore a failover request from a node that they do not list as a replica yet.
is_electable() {
  for node in $nodes; do
    is_master "$node" || continue
    query "$node" cluster nodes | grep -q " $1:6379[^ ]* slave " || return
  done
}

# SECONDS COMMAND…
wait_until() {
  deadline=$(($(date +%s) + $1))
  shift
  until "$@" || [ "$(date +%s)" -ge $deadline ]; do sleep 0.1; done
}

# In a manual failover, the master holds back writes until its replica has caught up.
hand_over() {
  is_master "$me" && is_in_sync "$partner" || return
  echo "handing the master role over to $partner"
  wait_until 6 is_electable "$partner"
  query "$partner" cluster failover
  wait_until 6 is_replica "$me"
  # Redirect the waiting clients before their connections close.
  sleep 0.3
}

redis-server /etc/redis/redis.conf --cluster-announce-ip "$me" &
server=$!
# Unlike a pre_stop hook, this also runs when the host shuts down.
trap 'hand_over; kill $server' TERM INT
{ join_cluster; forget_replaced_nodes; } >/dev/null &

# A signal interrupts `wait`.
while kill -0 $server 2>/dev/null; do
  wait $server
  code=$?
done
exit "${code:-1}"
