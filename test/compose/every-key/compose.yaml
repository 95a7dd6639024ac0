# Uses every key that Skein honors and Compose knows. coverage.test.ts changes each of them, and
# test/e2e/compose.test.ts compares the file with Compose.
name: shop
include:
  - { path: lib/part.yaml, project_directory: ., env_file: values.txt }
services:
  process:
    extends: { file: lib/part.yaml, service: part }
    image: app:1
    platform: linux/amd64
    pull_policy: always
    entrypoint: [run]
    command: serve --fast
    environment: { MODE: test }
    env_file:
      - { path: values.txt, format: raw }
      - { path: missing.txt, required: false }
    labels: { team: shop }
    label_file: values.txt
    user: app
    group_add: [audio]
    working_dir: /app
    init: true
    tty: true
    stdin_open: true
    stop_signal: SIGINT
    stop_grace_period: 1m
    restart: on-failure:3
    scale: 2
    pre_start:
      - image: tools
        command: [migrate]
        user: root
        privileged: true
        working_dir: /app
        environment: [A=1]
        per_replica: false
        x-skein: { timeout: 1m, force: true }
      - command: seed
    post_start:
      - { command: [warm], user: root, privileged: true, working_dir: /app, environment: [A=1] }
    pre_stop: [{ command: flush }]
    healthcheck:
      { test: ready, interval: 5s, timeout: 2s, retries: 3, start_period: 1m, start_interval: 1s }
    logging: { driver: local, options: { max-size: 1m } }
  isolated:
    image: app:1
    healthcheck: { disable: true }
    read_only: true
    privileged: true
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    security_opt: [no-new-privileges:true]
    sysctls: { net.core.somaxconn: 1024 }
    ulimits: { nofile: { soft: 1024, hard: 4096 } }
    devices: [{ source: /dev/a, target: /dev/b, permissions: rw }]
    device_cgroup_rules: ['c 189:* rmw']
    gpus:
      - { driver: nvidia, count: 1, capabilities: [compute], options: { mode: shared } }
      - { device_ids: ['0'] }
    oom_score_adj: 100
    shm_size: 64m
    pid: host
    ipc: shareable
    userns_mode: host
    cgroup_parent: apps.slice
    cgroup: private
    runtime: runc
    isolation: default
  limited:
    image: app:1
    network_mode: none
    cpus: 0.5
    mem_limit: 536870912
    mem_reservation: 64m
    memswap_limit: 1g
    mem_swappiness: 10
    pids_limit: 100
  throttled: { image: 'app:1', cpu_quota: 25000, cpu_period: 50000 }
  inactive: { image: 'app:1', profiles: [debug] }
  networked:
    image: app:1
    hostname: box
    domainname: example.com
    dns: 192.0.2.53
    dns_search: example.com
    dns_opt: [use-vc]
    extra_hosts: [db=192.0.2.1]
    ports:
      - { name: dns, target: 53, published: 5353, protocol: udp, mode: host, host_ip: 127.0.0.1 }
    networks:
      outer:
      inner:
        aliases: [www]
        ipv4_address: 172.28.0.10
        ipv6_address: fd00:28::10
        driver_opts: { com.example.option: a }
    depends_on:
      throttled: { condition: service_healthy, required: false, restart: true }
  stored:
    image: app:1
    tmpfs: /run
    volumes:
      - { type: volume, source: data, target: /data, volume: { nocopy: true, subpath: app } }
      - { type: volume, source: old, target: /old, read_only: true }
      - type: bind
        source: /srv/app
        target: /srv
        consistency: cached
        bind: { propagation: rslave, create_host_path: true, recursive: disabled }
      - { type: tmpfs, target: /tmp, tmpfs: { size: 16m, mode: 0o1777 } }
      - { type: image, source: 'assets:1', target: /assets, image: { subpath: share } }
    secrets: [password, key, token]
    configs:
      - { source: site, target: /etc/site, uid: '1', gid: '2', mode: "0440" }
      - inline
      - home
      - shared
  source: { image: 'app:1', volumes: ['data:/data'] }
  dump: { image: 'app:1', volumes_from: [source] }
  deployed:
    image: app:1
    deploy:
      replicas: 3
      endpoint_mode: dnsrr
      labels: { tier: back }
      placement:
        constraints: [node.role == worker]
        preferences: [{ spread: node.labels.zone }]
        max_replicas_per_node: 2
      resources:
        limits: { cpus: 2, memory: 1g, pids: 100 }
        reservations:
          cpus: 0.25
          memory: 64m
          devices: [{ capabilities: [gpu] }]
          generic_resources: [{ discrete_resource_spec: { kind: ssd, value: 1 } }]
      restart_policy: { condition: on-failure, delay: 1s, max_attempts: 3, window: 1m }
      update_config:
        parallelism: 2
        delay: 1s
        failure_action: rollback
        monitor: 1m
        max_failure_ratio: 0.5
        order: start-first
      rollback_config: { parallelism: 0 }
  everywhere: { image: 'app:1', deploy: { mode: global } }
  staged:
    build: { context: ., no_cache_filter: [test] }
  built:
    build:
      context: lib
      dockerfile: Dockerfile.dev
      target: production
      args: { VERSION: 1 }
      labels: { team: shop }
      secrets: [{ source: password, target: db }]
      ssh: [default]
      cache_from: ['app:cache']
      cache_to: [type=inline]
      no_cache: true
      pull: true
      additional_contexts: { assets: ./assets }
      extra_hosts: [db=192.0.2.1]
      network: host
      platforms: [linux/amd64]
      shm_size: 64m
      tags: ['app:latest']
      entitlements: [network.host]
  inline: { build: { dockerfile_inline: FROM scratch } }
networks:
  outer: { external: true }
  inner:
    name: inner-net
    driver_opts: { com.docker.network.driver.mtu: 1400 }
    internal: true
    attachable: true
    enable_ipv6: true
    labels: { team: shop }
    ipam:
      config:
        - subnet: 172.28.0.0/16
          gateway: 172.28.0.1
          ip_range: 172.28.5.0/24
          aux_addresses: { router: 172.28.1.5 }
        - subnet: fd00:28::/64
volumes:
  data: { name: shop-data, driver: local, driver_opts: { type: tmpfs }, labels: { team: shop } }
  old: { external: { name: old-data } }
configs:
  site: { name: site-v1, file: values.txt, labels: { team: shop }, template_driver: golang }
  inline: { content: text }
  home: { environment: HOME }
  shared: { external: { name: shared-v1 } }
secrets:
  password: { name: password-v1, file: values.txt, labels: { team: shop }, template_driver: golang }
  key: { environment: HOME }
  token: { external: { name: token-v1 } }
