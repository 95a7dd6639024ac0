// Goal: a compose file written for a running stack describes just that stack.
// Method: deploy a file with all kinds of settings, write it from what the cluster stores, and plan
// its deployment: nothing may change.
import t from 'tap'
import type { PersonCalls } from '../../../daemon/people/site.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { exportStack } from '../../../daemon/console/export.ts'
import { deployText } from '../../../daemon/console/stack.ts'
import { StackChange } from '../../../proto/index.ts'
import { bench, caller } from '../../manager/controlapi/fixture.ts'

const FILE = `name: shop
services:
  web:
    image: shop/web:4.2
    command: [serve, --price, "$$5"]
    entrypoint: /bin/sh -c
    environment: { A: "1", B: "two $$words" }
    ports: ['8080:80', '53:53/udp', { target: 9, mode: host, published: 9 }]
    configs: [rates, { source: rates, target: /etc/other, mode: 0400, x-skein: { on_change: 'signal:HUP' } }]
    networks: { default: { aliases: [www] }, back: }
    labels: { team: blue }
    stop_grace_period: 1m30s
    healthcheck: { test: [CMD, check], interval: 10s, retries: 4 }
    ulimits: { nofile: { soft: 10, hard: 20 } }
    extra_hosts: ['db.lan:10.0.0.9']
    cap_add: [NET_RAW]
    init: true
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
    x-skein: { drain_wait: 5s, volumes: { data: { per_slot: true }, /srv/a: { locality: preferred } } }
    depends_on: { agent: { condition: service_healthy, restart: true } }
  api:
    image: api:1
    depends_on: [agent]
    x-skein:
      before: { command: [migrate, --all], timeout: 2m, memory: 64M }
      after: warm up
      canary: { tasks: 2, bake: 1m }
      wait_limit: 30s
  agent:
    image: agent:1
    deploy: { mode: global }
    configs: [{ source: rates, target: /etc/agent/rates }]
    volumes: [{ type: tmpfs, target: /etc/agent }]
    x-skein:
      writable_configs: [/etc/agent/rates]
      directories:
        /etc/agent: [{ path: ., mode: 0750, uid: 7 }, { path: now, link: rates }, { path: x, file: true }]
  once:
    image: job:1
    deploy: { mode: replicated-job, replicas: 3 }
    x-skein: { max_concurrent: 2 }
  nightly:
    image: job:1
    x-skein: { schedule: { cron: 0 3 * * *, timezone: Europe/Berlin, overlap: queue, deadline: 1h } }
  db:
    image: db:1
    networks: [fixed]
    deploy: { replicas: 2 }
    x-skein: { addresses: { fixed: [10.9.0.5, 10.9.0.6] }, rebalance: { auto: true } }
networks:
  fixed: { ipam: { config: [{ subnet: 10.9.0.0/24 }] } }
  back: { internal: true, driver_opts: { encrypted: 'true' } }
volumes: { data: { driver: local } }
configs: { rates: { content: "vat: 19\\ncost: $$3\\n" } }
`

t.test('deploying the written file changes nothing', async t => {
  const { control, store } = await bench()
  await store.update(tx => {
    const [cluster] = tx.list('cluster')
    if (cluster) tx.update('cluster', { ...cluster, logFormat: LOG_FORMAT })
  })
  const handlers = control as unknown as Record<string, (...args: readonly unknown[]) => never>
  const calls = {
    unary: async (_service: string, method: string, request: unknown) =>
      handlers[method]?.(request, caller),
  } as unknown as PersonCalls
  const first = await deployText(calls, { text: FILE, dryRun: false }, caller)
  t.match(first.warnings.join(), './files starts as an empty directory')
  const { text } = await exportStack(calls, 'shop', caller)
  t.match(text, /- 8080:80\n/, 'in the short form where that says all')
  t.match(text, /link: rates\n[\s\S]*writable_configs:/)
  t.notMatch(text, /(?:logging|rebalance|before|after): (?:null|\{\})/, 'without what is not set')
  const { steps, warnings } = await deployText(calls, { text }, caller)
  t.same(
    steps.filter(({ change }) => change !== StackChange.KEEP),
    [],
    text,
  )
  t.same(
    warnings.map(warning => warning.split(';')[0]),
    ['service shop_agent: each task has its own copy of /etc/agent'],
  )
  t.equal(steps.length, 12)
})
