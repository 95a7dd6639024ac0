// The flags of service create and update, each with its value and its effect on the spec.
import type { ServiceSpec } from '../../proto/index.ts'

export const container = (spec: ServiceSpec) => spec.task?.container

interface ListFlag {
  readonly flag: string
  /** The initial value, a value to add, and the argument that removes the initial value. */
  readonly values: readonly [first: string, second: string, gone: string]
  readonly read: (spec: ServiceSpec) => unknown
  /**
   * The field's expected value at three points: after create, after adding the second value, and
   * after removing the first value.
   */
  readonly results: readonly [unknown, unknown, unknown]
  /** True if removing a value that is not present is allowed, as it is in Docker. */
  readonly lenient?: boolean
}

export const LISTS: readonly ListFlag[] = [
  {
    flag: 'label',
    values: ['a=1', 'b=2', 'a'],
    read: spec => spec.annotations?.labels,
    results: [{ a: '1' }, { a: '1', b: '2' }, { b: '2' }],
    lenient: true,
  },
  {
    flag: 'container-label',
    values: ['a=1', 'b=2', 'a'],
    read: spec => container(spec)?.labels,
    results: [{ a: '1' }, { a: '1', b: '2' }, { b: '2' }],
    lenient: true,
  },
  {
    flag: 'depends-on',
    values: ['db', 'cache=healthy', 'db'],
    read: spec => spec.rollout?.dependsOn.map(({ service, condition }) => [service, condition]),
    results: [
      [['db', 0]],
      [
        ['db', 0],
        ['cache', 1],
      ],
      [['cache', 1]],
    ],
  },
  {
    flag: 'env',
    values: ['A=1', 'B=2', 'A'],
    read: spec => container(spec)?.env,
    results: [['A=1'], ['A=1', 'B=2'], ['B=2']],
    lenient: true,
  },
  {
    flag: 'route',
    values: ['A.example.com:80', 'host=b.example.com,path=/api', 'https://a.example.com/'],
    read: spec => spec.routes.map(({ host, path, port }) => `${host}${path}:${port}`),
    results: [
      ['a.example.com/:80'],
      ['a.example.com/:80', 'b.example.com/api:0'],
      ['b.example.com/api:0'],
    ],
  },
  {
    flag: 'sysctl',
    values: ['net.core.somaxconn=1', 'kernel.sem=2', 'net.core.somaxconn'],
    read: spec => container(spec)?.sysctls,
    results: [
      { 'net.core.somaxconn': '1' },
      { 'net.core.somaxconn': '1', 'kernel.sem': '2' },
      { 'kernel.sem': '2' },
    ],
    lenient: true,
  },
  {
    flag: 'group',
    values: ['audio', '1000', 'audio'],
    read: spec => container(spec)?.groups,
    results: [['audio'], ['audio', '1000'], ['1000']],
  },
  {
    flag: 'dns',
    values: ['9.9.9.9', '1.1.1.1', '9.9.9.9'],
    read: spec => container(spec)?.dns?.nameservers,
    results: [['9.9.9.9'], ['9.9.9.9', '1.1.1.1'], ['1.1.1.1']],
  },
  {
    flag: 'dns-option',
    values: ['ndots:2', 'rotate', 'ndots:2'],
    read: spec => container(spec)?.dns?.options,
    results: [['ndots:2'], ['ndots:2', 'rotate'], ['rotate']],
  },
  {
    flag: 'dns-search',
    values: ['corp', 'lan', 'corp'],
    read: spec => container(spec)?.dns?.search,
    results: [['corp'], ['corp', 'lan'], ['lan']],
  },
  {
    flag: 'host',
    values: ['db:10.0.0.1', 'mq:10.0.0.2', 'db'],
    read: spec => container(spec)?.hosts,
    results: [['db:10.0.0.1'], ['db:10.0.0.1', 'mq:10.0.0.2'], ['mq:10.0.0.2']],
    lenient: true,
  },
  {
    flag: 'ulimit',
    values: ['nofile=1:2', 'nproc=3', 'nofile'],
    read: spec => container(spec)?.ulimits.map(({ name, hard }) => `${name}=${hard}`),
    results: [['nofile=2'], ['nofile=2', 'nproc=3'], ['nproc=3']],
  },
  {
    flag: 'device',
    values: ['/dev/fuse', '/dev/kvm:/dev/kvm:rw', '/dev/fuse'],
    read: spec => container(spec)?.devices.map(({ pathOnHost }) => pathOnHost),
    results: [['/dev/fuse'], ['/dev/fuse', '/dev/kvm'], ['/dev/kvm']],
  },
  {
    flag: 'device-cgroup-rule',
    values: ['c 189:* rmw', 'b 8:0 r', 'c 189:* rmw'],
    read: spec => container(spec)?.deviceCgroupRules,
    results: [['c 189:* rmw'], ['c 189:* rmw', 'b 8:0 r'], ['b 8:0 r']],
  },
  {
    flag: 'security-opt',
    values: ['no-new-privileges', 'apparmor=web', 'no-new-privileges'],
    read: spec => container(spec)?.securityOptions,
    results: [['no-new-privileges'], ['no-new-privileges', 'apparmor=web'], ['apparmor=web']],
  },
  {
    flag: 'mount',
    values: ['source=a,target=/a', 'source=b,target=/b', '/a'],
    read: spec => container(spec)?.mounts.map(({ source, target }) => `${source}:${target}`),
    results: [['a:/a'], ['a:/a', 'b:/b'], ['b:/b']],
  },
  {
    flag: 'secret',
    values: ['pw', 'source=key,target=k', 'pw'],
    read: spec => container(spec)?.secrets.map(({ secretName, file }) => [secretName, file?.name]),
    results: [
      [['pw', 'pw']],
      [
        ['pw', 'pw'],
        ['key', 'k'],
      ],
      [['key', 'k']],
    ],
  },
  {
    flag: 'config',
    values: ['a', 'source=b,target=/etc/b', 'a'],
    read: spec => container(spec)?.configs.map(({ configName, file }) => [configName, file?.name]),
    results: [
      [['a', 'a']],
      [
        ['a', 'a'],
        ['b', '/etc/b'],
      ],
      [['b', '/etc/b']],
    ],
  },
  {
    flag: 'network',
    values: ['front', 'name=back,alias=db', 'front'],
    read: spec => spec.task?.networks.map(({ target, aliases }) => [target, ...aliases]),
    results: [[['front']], [['front'], ['back', 'db']], [['back', 'db']]],
  },
  {
    flag: 'publish',
    values: ['8080:80', '53:53/udp', '9999:80'],
    read: spec => spec.endpoint?.ports.map(({ published, target }) => `${published}:${target}`),
    results: [['8080:80'], ['8080:80', '53:53'], ['53:53']],
  },
  {
    flag: 'constraint',
    values: ['node.role==worker', 'node.labels.a!=b', 'node.role==worker'],
    read: spec => spec.task?.placement?.constraints,
    results: [
      ['node.role==worker'],
      ['node.role==worker', 'node.labels.a!=b'],
      ['node.labels.a!=b'],
    ],
  },
  {
    flag: 'placement-pref',
    values: ['spread=node.labels.zone', 'spread=node.labels.rack', 'spread=node.labels.zone'],
    read: spec => spec.task?.placement?.preferences.map(({ spread }) => spread),
    results: [['node.labels.zone'], ['node.labels.zone', 'node.labels.rack'], ['node.labels.rack']],
  },
  {
    flag: 'generic-resource',
    values: ['gpu=2', 'usb=1', 'gpu'],
    read: spec => spec.task?.resources?.reservations?.generic.map(e => `${e.kind}=${e.count}`),
    results: [['gpu=2'], ['gpu=2', 'usb=1'], ['usb=1']],
  },
]

/**
 * Each entry has a flag with its value, the field that it sets, and the update flag that resets it.
 */
export const SINGLES: readonly (readonly [
  line: readonly string[],
  read: (spec: ServiceSpec) => unknown,
  wanted: unknown,
  back: readonly string[],
  before: unknown,
])[] = [
  [['--pid', 'host'], s => container(s)?.pidMode, 'host', ['--pid', ''], ''],
  [['--ipc', 'shareable'], s => container(s)?.ipcMode, 'shareable', ['--ipc', ''], ''],
  [['--userns', 'host'], s => container(s)?.usernsMode, 'host', ['--userns', ''], ''],
  [['--cgroup-parent', '/x'], s => container(s)?.cgroupParent, '/x', ['--cgroup-parent', ''], ''],
  [['--cgroupns', 'private'], s => container(s)?.cgroupnsMode, 'private', ['--cgroupns', ''], ''],
  [['--umask', '0077'], s => container(s)?.umask, 0o77, ['--umask', '22'], 0o22],
  [['--runtime', 'runsc'], s => container(s)?.runtime, 'runsc', ['--runtime', ''], ''],
  [
    ['--platform', 'linux/arm64'],
    s => container(s)?.platform,
    'linux/arm64',
    ['--platform', ''],
    '',
  ],
  [['--domainname', 'lan'], s => container(s)?.domainname, 'lan', ['--domainname', ''], ''],
  [
    ['--pull', 'always'],
    s => container(s)?.pull?.policy,
    'always',
    ['--pull', 'missing'],
    'missing',
  ],
  [['--shm-size', '1g'], s => container(s)?.shmSizeBytes, 2 ** 30, ['--shm-size', '64m'], 2 ** 26],
  [['--privileged'], s => container(s)?.privileged, true, ['--no-privileged'], false],
  [['--network', 'host'], s => container(s)?.networkMode, 'host', ['--network-rm', 'host'], ''],
  [
    ['--network', 'service:vpn'],
    s => container(s)?.networkMode,
    'service:vpn',
    ['--network-rm', 'service:vpn'],
    '',
  ],
  [['--network', 'none'], s => container(s)?.networkMode, 'none', ['--network-rm', 'none'], ''],
  [
    ['--hostname', 'h-{{.Task.Slot}}'],
    s => container(s)?.hostname,
    'h-{{.Task.Slot}}',
    ['--hostname', ''],
    '',
  ],
  [['--user', '1:2'], s => container(s)?.user, '1:2', ['--user', ''], ''],
  [['--workdir', '/w'], s => container(s)?.dir, '/w', ['--workdir', ''], ''],
  [['--entrypoint', 'sh -c'], s => container(s)?.command, ['sh', '-c'], ['--entrypoint', ''], []],
  [
    ['--stop-signal', 'SIGRTMIN+3'],
    s => container(s)?.stopSignal,
    'SIGRTMIN+3',
    ['--stop-signal', ''],
    '',
  ],
  [['--rebalance', 'auto'], s => s.rebalance?.auto, true, ['--rebalance', 'off'], false],
  [
    ['--rebalance-max-moves', '3'],
    s => s.rebalance?.maxMoves,
    3,
    ['--rebalance', 'default'],
    undefined,
  ],
  [
    ['--autoscale', 'min=2,max=10,cpus=0.5'],
    s => s.autoscale?.max,
    10,
    ['--autoscale', 'max=4'],
    4,
  ],
  [['--canary', '2'], s => s.rollout?.canary?.tasks, 2, ['--canary', '0'], undefined],
  [['--bake', 'manual'], s => s.rollout?.canary?.manual, true, ['--bake', '1m'], false],
  [
    ['--before', 'migrate "all of it"'],
    s => s.rollout?.before?.command.join('|'),
    'migrate|all of it',
    ['--before', ''],
    undefined,
  ],
  [['--after', 'warm'], s => s.rollout?.after?.command.length, 1, ['--after', ''], undefined],
  [['--priority', '-5'], s => s.priority, -5, ['--priority', '0'], undefined],
  [['--drain-wait', '0s'], s => s.drainWaitMs, 0, ['--drain-wait', 'default'], undefined],
  [
    ['--stop-grace-period', '0s'],
    s => container(s)?.stopGraceMs,
    0,
    ['--stop-grace-period', '1m'],
    60_000,
  ],
  [['--limit-pids', '300'], s => container(s)?.pidsLimit, 300, ['--limit-pids', '0'], 0],
  [['--oom-score-adj', '-5'], s => container(s)?.oomScoreAdj, -5, ['--oom-score-adj', '0'], 0],
  [['--init'], s => container(s)?.init, true, ['--no-init'], false],
  [['--read-only'], s => container(s)?.readOnly, true, ['--no-read-only'], false],
  [['--tty'], s => container(s)?.tty, true, ['--no-tty'], false],
  [
    ['--limit-cpu', '1.5'],
    s => s.task?.resources?.limits?.nanoCpus,
    1.5e9,
    ['--limit-cpu', '0'],
    0,
  ],
  [
    ['--reserve-memory', '8m'],
    s => s.task?.resources?.reservations?.memoryBytes,
    2 ** 23,
    ['--reserve-memory', '0'],
    0,
  ],
  [
    ['--memory-swappiness', '0'],
    s => s.task?.resources?.swappiness,
    0,
    ['--memory-swappiness', '-1'],
    -1,
  ],
  [
    ['--limit-memory', '64m', '--memory-swap', '0'],
    s => s.task?.resources?.swapBytes,
    0,
    ['--memory-swap', '-1'],
    -1,
  ],
  [
    ['--health-cmd', 'x', '--health-start-interval', '2s'],
    s => container(s)?.healthcheck?.startIntervalMs,
    2_000,
    ['--health-start-interval', '3s'],
    3_000,
  ],
  [
    ['--log-driver', 'local', '--log-opt', 'a=1'],
    s => s.task?.logDriver,
    { name: 'local', options: { a: '1' } },
    ['--log-driver', 'none'],
    { name: 'none', options: {} },
  ],
  [
    ['--gpus', 'all'],
    s => container(s)?.deviceRequests.map(({ count }) => count),
    [-1],
    ['--gpus', 'none'],
    [],
  ],
]
