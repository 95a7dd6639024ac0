// Goal: compose files produce the same specs as docker stack deploy.
// Method: parse complete files and compare the complete specs.
import t from 'tap'
import {
  CatchUp,
  ClientIp,
  MountType,
  Overlap,
  PublishMode,
  VolumeLocality,
} from '../../../proto/index.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import type { ComposeOptions, Stack } from '../../../services/compose/stack.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { validateNetwork, validateService } from '../../../services/spec/validate.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'

const parse = (text: string, options: Partial<ComposeOptions> = {}): Stack =>
  parseCompose(text, {
    fileName: 'c.yml',
    env: {},
    projectName: 'app',
    directory: '/srv',
    ...options,
  })
const valid = (stack: Stack): Stack => {
  for (const spec of stack.services.values()) validateService(withDefaults(spec))
  for (const network of stack.networks.values())
    if (!network.external) validateNetwork(make(v1.NetworkSpec, network.spec))
  return stack
}

t.test('parses a minimal file', async t => {
  const stack = valid(parse('services:\n  web:\n    image: nginx\n'))
  t.same(
    [...stack.networks],
    [
      [
        'default',
        {
          name: 'app_default',
          external: false,
          spec: {
            annotations: { name: 'app_default', labels: { 'com.docker.stack.namespace': 'app' } },
            driver: 'overlay',
          },
        },
      ],
    ],
  )
  t.match(stack.services.get('web'), {
    annotations: {
      name: 'app_web',
      labels: { 'com.docker.stack.namespace': 'app', 'com.docker.stack.image': 'nginx' },
    },
    replicated: { replicas: 1 },
    task: {
      container: { image: 'nginx', labels: { 'com.docker.stack.namespace': 'app' } },
      networks: [{ target: 'app_default', aliases: ['web'] }],
    },
  })
  t.same(stack.warnings, [])
})

t.test('parses a file that uses every feature', async t => {
  const stack = valid(
    parse(
      `
version: "3.8"
x-common: &common
  init: true
  environment: &env
    B: two
    A: "1"
    HOME:
    NOT_SET:
services:
  web:
    <<: *common
    image: "nginx:\${TAG:-1.25}"
    command: sh -c "echo $$HOME 'x y'"
    entrypoint: ["/e", "p"]
    ports: ["8080:80", "127.0.0.1:53:53/udp", "9000-9001:90-91", { target: 443, published: "8443", mode: host }, { target: 99, x-skein: { client_ip: proxy_protocol } }]
    volumes:
      - data:/data:ro
      - ./conf:/etc/conf
      - /abs
      - { type: tmpfs, target: /t, tmpfs: { size: 64m, mode: 0755 } }
    tmpfs: /run:size=1m
    networks: { front: { aliases: [www] }, back: }
    secrets: [pw, { source: key, target: k.pem, mode: 0400, uid: "5" }]
    configs: [conf]
    healthcheck: { test: curl localhost, interval: 1m30s, retries: 2 }
    labels: [a=b, c]
    ulimits: { nofile: { soft: 10, hard: 20 }, nproc: 5 }
    extra_hosts: ["db:10.0.0.9"]
    sysctls: { net.core.somaxconn: 1024 }
    stop_grace_period: 20s
    shm_size: 64m
    privileged: true
    logging: { driver: json-file, options: { max-size: 10m } }
    deploy:
      replicas: 3
      endpoint_mode: vip
      labels: { tier: front }
      placement: { constraints: [node.role == worker], preferences: [{ spread: node.labels.zone }], max_replicas_per_node: 1 }
      resources: { limits: { cpus: "0.5", memory: 512M, pids: 100 }, reservations: { memory: 64M, generic_resources: [{ discrete_resource_spec: { kind: gpu, value: 2 } }] } }
      restart_policy: { condition: on-failure, delay: 2s, max_attempts: 3, window: 1m }
      update_config: { parallelism: 2, order: start-first, failure_action: rollback, max_failure_ratio: 0.5 }
  job:
    image: busybox
    restart: "no"
    deploy: { mode: replicated-job, replicas: 4 }
networks:
  front: { driver_opts: { encrypted: "" }, ipam: { config: [{ subnet: 172.38.0.0/16, gateway: 172.38.0.1 }, { subnet: 172.39.0.0/16 }] } }
  back: { external: true, name: shared }
  unused:
volumes:
  data: { driver: local, labels: { l: v } }
secrets:
  pw: { file: ./pw.txt }
  key: { external: true }
configs:
  conf: { content: "port=\${PORT}" , template_driver: golang }
`,
      {
        env: { HOME: '/root', PORT: '80' },
        readFile: path => new TextEncoder().encode(`bytes of ${path}`),
      },
    ),
  )
  const web = stack.services.get('web')
  t.match(web, {
    replicated: { replicas: 3 },
    annotations: { name: 'app_web', labels: { tier: 'front' } },
    update: { parallelism: 2, order: 1, failureAction: 2, maxFailureRatio: 0.5, monitorMs: 5000 },
    task: {
      restart: { condition: 1, delayMs: 2000, maxAttempts: 3, windowMs: 60_000 },
      resources: {
        limits: { nanoCpus: 5e8, memoryBytes: 2 ** 29 },
        reservations: { memoryBytes: 2 ** 26, generic: [{ kind: 'gpu', count: 2 }] },
      },
      placement: {
        constraints: ['node.role == worker'],
        preferences: [{ spread: 'node.labels.zone' }],
        maxReplicasPerNode: 1,
      },
      networks: [
        { target: 'app_front', aliases: ['web', 'www'] },
        { target: 'shared', aliases: ['web'] },
      ],
      logDriver: { name: 'json-file', options: { 'max-size': '10m' } },
      container: {
        image: 'nginx:1.25',
        init: true,
        args: ['sh', '-c', "echo $HOME 'x y'"],
        command: ['/e', 'p'],
        env: ['A=1', 'B=two', 'HOME=/root'],
        labels: { a: 'b', c: '' },
        hosts: ['db:10.0.0.9'],
        stopGraceMs: 20_000,
        shmSizeBytes: 2 ** 26,
        pidsLimit: 100,
        privileged: true,
        sysctls: { 'net.core.somaxconn': '1024' },
        ulimits: [
          { name: 'nofile', soft: 10, hard: 20 },
          { name: 'nproc', soft: 5, hard: 5 },
        ],
        healthcheck: { test: ['CMD-SHELL', 'curl localhost'], intervalMs: 90_000, retries: 2 },
        secrets: [
          { secretName: 'app_pw', file: { name: 'pw', mode: 0o444 } },
          { secretName: 'key', file: { name: 'k.pem', mode: 0o400, uid: '5' } },
        ],
        configs: [{ configName: 'app_conf', file: { name: 'conf' } }],
        mounts: [
          {
            type: MountType.VOLUME,
            source: 'app_data',
            target: '/data',
            readOnly: true,
            volumeDriver: 'local',
            volumeLabels: { l: 'v', 'com.docker.stack.namespace': 'app' },
          },
          { type: MountType.BIND, source: '/srv/conf', target: '/etc/conf' },
          { type: MountType.VOLUME, target: '/abs' },
          { type: MountType.TMPFS, target: '/t', tmpfsSizeBytes: 2 ** 26, tmpfsMode: 0o755 },
          { type: MountType.TMPFS, target: '/run', tmpfsSizeBytes: 2 ** 20 },
        ],
      },
    },
  })
  t.same(
    web?.endpoint?.ports?.map(p => [
      p.target,
      p.published,
      p.protocol,
      p.mode,
      p.hostIp,
      p.clientIp,
    ]),
    [
      [53, 53, 1, PublishMode.INGRESS, '127.0.0.1', 0],
      [80, 8080, 0, 0, '', 0],
      [90, 9000, 0, 0, '', 0],
      [91, 9001, 0, 0, '', 0],
      [99, 0, 0, 0, '', ClientIp.PROXY_PROTOCOL],
      [443, 8443, 0, PublishMode.HOST, '', 0],
    ],
  )
  t.match(stack.services.get('job'), {
    replicatedJob: { maxConcurrent: 4, totalCompletions: 4 },
    task: { restart: { condition: 2 } },
  })
  t.same([...stack.networks.keys()].toSorted(), ['back', 'default', 'front'])
  t.match(stack.networks.get('front'), {
    spec: {
      encrypted: true,
      ipam: [{ subnet: '172.38.0.0/16', gateway: '172.38.0.1' }, { subnet: '172.39.0.0/16' }],
    },
  })
  t.same(stack.networks.get('back'), { name: 'shared', external: true })
  const [pw, conf] = [stack.secrets.get('pw'), stack.configs.get('conf')]
  t.equal(
    new TextDecoder().decode(pw?.external === false ? (pw.spec.data ?? undefined) : undefined),
    'bytes of /srv/pw.txt',
  )
  t.equal(
    new TextDecoder().decode(conf?.external === false ? (conf.spec.data ?? undefined) : undefined),
    'port=80',
  )
  t.match(conf, { spec: { templating: { name: 'golang' } } })
})

t.test('x-skein: parses task shutdown settings', async t => {
  const { services } = valid(
    parse(`
services:
  a:
    image: x
    x-skein: { drain_wait: 1m30s, rebalance: { auto: true, max_moves: 2 } }
  b: { image: x }
`),
  )
  t.match(services.get('a'), { drainWaitMs: 90_000, rebalance: { auto: true, maxMoves: 2 } })
  t.equal(services.get('b')?.drainWaitMs, undefined)
  t.equal(services.get('b')?.rebalance, undefined)
})

t.test('x-skein: parses job schedules and live file updates', async t => {
  const file = (schedule: string, onChange = 'none') =>
    parse(`
services:
  a:
    image: x
    configs: [{ source: c, target: /c, x-skein: { on_change: '${onChange}' } }]
    x-skein: { schedule: ${schedule} }
configs: { c: { content: '1' } }
`)
  const job = valid(file('"0 3 * * *"', 'signal:HUP')).services.get('a')
  t.match(job, {
    schedule: { cron: '0 3 * * *' },
    replicatedJob: { totalCompletions: 1 },
    task: { container: { configs: [{ file: { name: '/c', onChange: 'signal:HUP' } }] } },
  })
  const long = '{ cron: "@daily", timezone: Asia/Tokyo, overlap: replace, catch_up: last }'
  t.match(valid(file(long)).services.get('a')?.schedule, {
    cron: '@daily',
    timeZone: 'Asia/Tokyo',
    overlap: Overlap.OVERLAP_REPLACE,
    catchUp: CatchUp.CATCH_UP_LAST,
  })
  t.throws(
    () => valid(file('{ cron: "@daily", overlap: wait }')),
    /must be one of skip, queue, replace/,
  )
})

t.test('x-skein: addresses and volumes by slot', async t => {
  const stack = valid(
    parse(`
services:
  redis:
    image: redis:5
    networks: [net]
    volumes: [data:/data]
    deploy: { replicas: 6 }
    x-skein:
      addresses: { net: "172.38.0.1{{.Task.Slot}}" }
      volumes: { data: { per_slot: true, locality: preferred, exclusive: true } }
  two:
    image: redis:5
    networks: { net: { ipv4_address: 172.38.0.99 } }
networks: { net: { ipam: { config: [{ subnet: 172.38.0.0/16 }] } } }
volumes: { data: }
`),
  )
  t.match(stack.services.get('redis')?.task, {
    networks: [{ target: 'app_net', addresses: ['172.38.0.1{{.Task.Slot}}'] }],
    container: {
      mounts: [
        {
          source: 'app_data-{{.Task.Slot}}',
          volumeLocality: VolumeLocality.PREFERRED,
          volumeExclusive: true,
        },
      ],
    },
  })
  t.match(stack.services.get('two')?.task?.networks, [{ addresses: ['172.38.0.99'] }])
})

t.test(
  'a network can be dual-stack, and a service can have a static address in both families',
  async t => {
    const stack = parse(`
services:
  one:
    image: redis:5
    networks: { net: { ipv4_address: 10.0.0.9, ipv6_address: "fd00:77::9" } }
networks:
  net:
    enable_ipv6: true
    ipam: { config: [{ subnet: "fd00:77::/64", gateway: "fd00:77::1" }, { subnet: 10.0.0.0/24 }] }
`)
    t.match(stack.networks.get('net'), {
      spec: {
        ipv6: true,
        ipam: [{ subnet: '10.0.0.0/24' }],
        ipv6Ipam: [{ subnet: 'fd00:77::/64', gateway: 'fd00:77::1' }],
      },
    })
    t.match(stack.services.get('one')?.task?.networks, [
      { addresses: ['10.0.0.9'], ipv6Addresses: ['fd00:77::9'] },
    ])
  },
)

t.test('warns about settings that have no effect', async t => {
  const stack = parse(
    'version: "2.4"\nservices:\n  a:\n    image: "x${NOPE}"\n    container_name: b\n    depends_on: [c]\n    expose: [80]\n    links: [c]\n',
  )
  t.same(stack.warnings, [
    'c.yml:4:12: the "NOPE" variable is not set; defaulting to an empty string',
    'c.yml:1:10: version: version 2.4 is treated as version 3',
    'c.yml:5:5: services.a.container_name: used only as a network alias; the cluster generates container names',
    'c.yml:8:5: services.a.links: not needed because services on the same network can reach each other by name',
    'c.yml:6:18: services.a.depends_on[0]: ignored because service "c" is not defined or its profile is not active',
  ])
})

t.test('x-skein: names a group, sets its limit or opts out', async t => {
  const labelsOf = (group: string) =>
    valid(parse(`services: { a: { image: x, x-skein: { group: ${group} } } }`)).services.get('a')
      ?.annotations?.labels
  t.has(labelsOf('db'), { 'skein.group': 'db' })
  for (const off of ['false', 'no', '"False"']) t.has(labelsOf(off), { 'skein.group': 'false' })
  t.has(labelsOf('{ max_unavailable: 2 }'), { 'skein.group.max-unavailable': '2' })
  for (const bad of ['true', '2', 'a b', '{ max_unavailable: 0 }'])
    t.throws(() => labelsOf(bad), /x-skein\.group/)
})
