# With every-key/compose.yaml, sets every field of the specs that a compose file can set.
# test/services/compose/write.test.ts exports both. Values that contain "private-N" require the
# permission `secrets`.
name: more
x-skein: { backup: { to: /mnt/backups, every: 1h, keep: 3, exclude: [share] }, atomic: true }
services:
  singleton:
    image: singleton:1
    umask: 0
    cgroup: ''
    deploy: { update_config: { order: stop-first } }
  prepared:
    image: prepared:1
    privileged: true
    pre_start:
      - { entrypoint: setup, command: [], privileged: false, read_only: false, cap_add: [CHOWN] }
      - { command: check, read_only: true }
  web:
    image: shop/web:4.2
    command: [serve, --price, "$$5"]
    entrypoint: /bin/sh -c
    environment: { A: "1", B: "two $$words" }
    ports:
      - '8080:80'
      - '53:53/udp'
      - { target: 9, mode: host, published: 9 }
      - { target: 10, x-skein: { client_ip: masquerade } }
    configs: [rates, { source: rates, target: /etc/other, mode: 0400, x-skein: { on_change: 'signal:HUP' } }]
    networks: { default: { aliases: [www] }, back: }
    labels: { team: blue }
    stop_grace_period: 1m30s
    healthcheck: { test: [CMD, check], interval: 10s, retries: 4 }
    ulimits: { nofile: { soft: 10, hard: 20 } }
    extra_hosts: ['db.lan:10.0.0.9']
    cap_add: [NET_RAW]
    init: true
    umask: 0027
    dns: 10.0.0.53
    logging: { driver: json-file, options: { max-size: 10m } }
    volumes:
      - data:/data
      - /srv/www:/www:ro
      - ./files:/files
      - ./files/new:/new
      - { type: bind, source: /srv/a, target: /a, bind: { create_host_path: false } }
      - { type: tmpfs, target: /tmp, tmpfs: { size: 1000000 } }
    deploy:
      replicas: 5
      labels: { route: shop.example }
      placement: { constraints: [node.role == manager], max_replicas_per_node: 5 }
      resources: { limits: { cpus: '0.5', memory: 64M, pids: 100 }, reservations: { memory: 32M } }
      restart_policy: { condition: on-failure, max_attempts: 3 }
      update_config: { parallelism: 2, delay: 10s, order: start-first, failure_action: rollback }
      rollback_config: { monitor: 5s }
    x-skein: { drain_wait: 5s, priority: -5, volumes: { data: { per_slot: true, exclusive: true, shared: false }, /srv/a: { locality: preferred }, /srv/www: { shared: true } } }
    depends_on: { agent: { condition: service_healthy, restart: true } }
  api:
    image: api:1
    depends_on: [agent]
    environment: { SEALED: "ENC[AES256_GCM,data:zw==]" }
    x-skein:
      allow_ciphertext: true
      before: { command: [migrate, --all], timeout: 2m, memory: 64M, cpus: 1, force: true }
      after: warm up
      canary: { tasks: 2, bake: 1m }
      wait_limit: 30s
      routes:
        - api.example.com
        - { host: www.example.com, redirect: api.example.com, tls: cluster }
        - host: api.example.com
          path: /admin
          exact: true
          port: 8080
          h2c: true
          strip_path: true
          allow_http: true
          headers: { request: { X-Token: private-9, Cookie: '' }, response: { X-Note: private-8 } }
          allow: [10.0.0.0/8]
          basic_auth: { users: ['ada:$$apr1$$Kx3sPq1a$$0123456789abcdefghijkl'], realm: Staff }
          forward_auth: { service: api, port: 9000, path: /verify, response_headers: [X-User], cookies: [id] }
          backend_tls: true
          cors: { origins: ['https://example.com'], methods: [PUT], headers: [X-A], expose: [ETag], credentials: true, max_age: 60 }
          sticky: true
  agent:
    image: agent:1
    deploy: { mode: global }
    configs: [{ source: rates, target: /etc/agent/rates }]
    volumes: [{ type: tmpfs, target: /etc/agent }]
    x-skein:
      writable_configs: [/etc/agent/rates]
      directories:
        /etc/agent: [{ path: ., mode: 0750, uid: 7, gid: 8 }, { path: now, link: rates }, { path: x, file: true }]
  once:
    image: job:1
    deploy: { mode: replicated-job, replicas: 3 }
    x-skein: { max_concurrent: 2 }
  nightly:
    image: job:1
    x-skein: { schedule: { cron: 0 3 * * *, timezone: Europe/Berlin, overlap: queue, catch_up: last, deadline: 1h, manual: false } }
  db:
    image: db:1
    networks: [fixed]
    deploy: { replicas: 2 }
    x-skein: { addresses: { fixed: [10.9.0.5, 10.9.0.6] }, rebalance: { auto: true, max_moves: 2 } }
  scaled:
    image: app:1
    x-skein:
      autoscale: { min: 2, max: 10, cpus: 0.5, requests: 20, suspended: true }
      routes: [scaled.example.com]
  zeros:
    image: app:1
    init: false
    stop_grace_period: 0s
    oom_score_adj: 0
    shm_size: 0
    pids_limit: 0
    mem_swappiness: 0
    healthcheck: {}
    entrypoint: ''
    labels: [flag]
    sysctls: { net.ipv4.ip_unprivileged_port_start: 0 }
    logging: { options: { tag: '' } }
    configs: [{ source: rates, mode: 0 }]
    networks: { default: { use_service_name_alias: false, driver_opts: { flag: '' } } }
    depends_on: { api: { condition: service_started, required: false } }
    deploy: { labels: [flag], placement: {}, resources: { reservations: {} } }
    x-skein: { drain_wait: 0s, priority: 0, rebalance: { auto: false }, canary: { bake: manual } }
  unswapped:
    image: app:1
    mem_limit: 100m
    memswap_limit: 100m
    x-skein: { placement_strategy: binpack }
  strings:
    image: app:1
    command: ['1_000', '0b1', '010', '', ' ', "\n", "a\r\nb", '$${HOME}', '~', "\ufeffa\nb", "a\u200b"]
    labels: { '1_0': '1.10', $key: $$value }
    environment: { PASSWORD: private-1, EMPTY: '', FORMAT: '{{.Name}}', SLOT: '{{.Task.Slot}}' }
    pre_stop: [{ command: flush, environment: [TOKEN=private-2] }]
    logging: { driver: splunk, options: { splunk-token: private-3 } }
    security_opt: [seccomp=seccomp.json]
    devices: [vendor.com/card=one, { source: '/dev/disk/by-path/pci-0:1', target: /dev/disk }]
    gpus: all
  files:
    image: app:1
    tmpfs: ['/cache:exec,size=1m,mode=1770,ro', /scratch]
    volumes:
      - ./site:/etc/site:ro
      - /anonymous
      - share:/share
      - outside:/outside
      - { type: bind, source: /srv/b, target: /b, read_only: true, bind: { recursive: writable } }
      - { type: bind, source: /srv/c, target: /c, read_only: true, bind: { recursive: readonly, propagation: rprivate } }
    configs: [rates]
    secrets: [{ source: key, target: key.pem, uid: '1', gid: '2', mode: 0400, x-skein: { on_change: 'signal:HUP' } }]
  app.internal:
    image: app:1
    ipc: shareable
    networks: [back, outer, dotted]
    volumes_from: [files]
    deploy: { restart_policy: { condition: any } }
  side.car:
    image: app:1
    network_mode: service:app.internal
    pid: service:app.internal
    ipc: service:app.internal
    depends_on:
      app.internal: { condition: service_completed_successfully }
      each: { condition: service_completed_successfully }
  each:
    image: job:1
    deploy: { mode: global-job }
networks:
  fixed: { ipam: { config: [{ subnet: 10.9.0.0/24 }] } }
  back: { internal: true, driver_opts: { encrypted: 'true' }, labels: [flag] }
  dotted: { name: more.net }
  outer: { external: true, name: back }
volumes:
  data: { driver: local }
  share: { driver_opts: { type: cifs, o: password=private-4 }, labels: [flag] }
  outside: { external: true, name: share }
configs:
  rates: { content: "vat: 19\ncost: $$3\n# private-5\n" }
  unused: { content: private-6 }
  empty: { content: '' }
secrets:
  key: { file: site/index.html }
  spare: { file: site/index.html }
