# A Redis Cluster of three shards, each with a master and a replica on different hosts.
#
#   skein deploy deploy/examples/redis-cluster.yml
#   skein exec redis-cluster_shard1.1 redis-cli cluster info
#
# The nodes form the cluster by themselves, and the deploy returns when it is ready. The shards have
# the same image and each its own volume, so Skein treats the six nodes as a group: updates and
# drains stop one node at a time, and only while the others are healthy.
name: redis-cluster

x-shard: &shard
  image: ${REDIS_IMAGE:-redis:7}
  configs:
    - { source: redis_conf, target: /etc/redis/redis.conf }
    - { source: start, target: /etc/redis/start.sh }
    - { source: healthy, target: /etc/redis/healthy.sh }
  environment:
    SLOT: "{{.Task.Slot}}"
  networks: [redis_net]
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, sh, /etc/redis/healthy.sh]
    interval: 2s
    timeout: 5s
    retries: 10
    # Must be long enough to load or copy a shard's data.
    start_period: 5m
  deploy:
    replicas: 2
    placement:
      # Keeps a master apart from its replica.
      max_replicas_per_node: 1
    restart_policy:
      delay: 1s

# A drain moves a node's volume. If its host is lost, the node starts on another host with an empty
# volume, and copies the data from the other node of its shard.
x-data: &data
  per_slot: true
  locality: preferred

services:
  shard1:
    <<: *shard
    command: [sh, /etc/redis/start.sh, "1"]
    volumes: ["shard1:/data"]
    x-skein:
      addresses: { redis_net: "172.38.0.1{{.Task.Slot}}" }
      volumes: { shard1: *data }
  shard2:
    <<: *shard
    command: [sh, /etc/redis/start.sh, "2"]
    volumes: ["shard2:/data"]
    x-skein:
      addresses: { redis_net: "172.38.0.2{{.Task.Slot}}" }
      volumes: { shard2: *data }
  shard3:
    <<: *shard
    command: [sh, /etc/redis/start.sh, "3"]
    volumes: ["shard3:/data"]
    x-skein:
      addresses: { redis_net: "172.38.0.3{{.Task.Slot}}" }
      volumes: { shard3: *data }

networks:
  redis_net:
    driver: overlay
    ipam:
      config:
        - subnet: 172.38.0.0/16
          gateway: 172.38.0.1

volumes:
  shard1:
  shard2:
  shard3:

configs:
  redis_conf:
    file: ./redis-cluster/redis.conf
  start:
    file: ./redis-cluster/start.sh
  healthy:
    file: ./redis-cluster/healthy.sh
