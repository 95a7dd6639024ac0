// Goal: the edits in which generated sequences have found a fault deploy as their plans say.
// Method: deploy each pair of files with all checks. @see docs/contributing/edits.md
import t from 'tap'
import { aService, type FileModel, type NetworkModel, type ServiceModel } from './model.ts'
import { describeSequence } from './report.ts'
import { runSequence } from './run.ts'
import type { Step } from './sequence.ts'

type Services = readonly (Partial<ServiceModel> | undefined)[]

function aNetwork(subnet: number): NetworkModel {
  return { subnet: { id: subnet, prefix: 24 }, attachable: false, ipv6: false }
}

/** The services are named s1, s2 and so on. Undefined skips a name. */
function aStep(services: Services, subnet = 0, crashing?: string): Step {
  const file: FileModel = {
    services: Object.fromEntries(
      services.flatMap((each, at) =>
        each ? [[`s${at + 1}`, { ...aService(at + 1, 'n'), ...each }]] : [],
      ),
    ),
    networks: { n: aNetwork(subnet) },
    volumes: { v: 0, w: 0 },
  }
  return { file, edits: [], crashing }
}

function withNetwork(step: Step, name: string, settings: Partial<NetworkModel>): Step {
  const networks = { [name]: { ...aNetwork(0), ...settings } }
  return { ...step, file: { ...step.file, networks } }
}

function withVolume(step: Step, device: number): Step {
  return { ...step, file: { ...step.file, volumes: { v: device } } }
}

const ROUTE = { routes: ['shop.example.com'] }
const MESH = { ports: { 8080: 'ingress' } } as const
const HOST = { ports: { 8080: 'host' } } as const
const DATA = { volumes: { v: 'rw' } } as const
const MEMBER = { isMember: true }
const ON_M = { networks: { m: 0 } }
const CHECKED = { ...MEMBER, replicas: 2, hasHealthCheck: true, dependsOn: ['s1'] }

const UPLOADS = { ...ROUTE, ...DATA, order: 'start-first', hasHealthCheck: true } as const

const SEQUENCES: Record<string, readonly Step[]> = {
  // Only the even versions have `shared: true`.
  'two versions share a volume only while the file declares that': [
    ...[1, 2, 4].map(version => aStep([{ ...UPLOADS, version }])),
    aStep([{ ...UPLOADS, version: 6 }], 0, 's1'),
    aStep([{ ...UPLOADS, version: 8 }], 1),
    aStep([{ ...UPLOADS, version: 9 }], 1),
  ],
  'a service that gives its route away is replaced later': [aStep([ROUTE, {}]), aStep([{}, ROUTE])],
  'a route moves from a service whose rollout waits for a dependency': [
    aStep([{ ...ROUTE, dependsOn: ['s3'] }, {}, {}]),
    aStep([{ dependsOn: ['s3'] }, ROUTE, { version: 2 }]),
  ],
  'an unchanged service restarts with the one that it joins': [
    aStep([{}, { joins: 's1' }]),
    aStep([{ version: 2 }, { joins: 's1' }]),
  ],
  'the other members of a group do not serve a port': [
    aStep([{ ...MEMBER, ...MESH }, MEMBER]),
    aStep([{ ...MEMBER, ...MESH, version: 2 }, MEMBER]),
  ],
  'a port leaves the mesh': [aStep([{ ...MESH, replicas: 3 }]), aStep([{ ...HOST, replicas: 3 }])],
  'a global service with a host port leaves a replaced network': [
    aStep([{ ...HOST, replicas: 'global' }, {}]),
    aStep([{ ...HOST, replicas: 'global' }, {}], 1),
  ],
  'a service that has given a host port away cannot fall back': [
    aStep([HOST, {}]),
    aStep([{ version: 2 }, { ...HOST, replicas: 'global' }], 0, 's1'),
  ],
  'an atomic deploy fails if a new service keeps crashing': [
    aStep([{}]),
    { ...aStep([{}, {}], 0, 's2'), isAtomic: true },
  ],
  'the copies of a global service pass to one writer each': [
    aStep([{ ...DATA, replicas: 'global' }, {}]),
    aStep([{ replicas: 'global' }, { ...DATA, replicas: 'global' }]),
  ],
  'a service with a host port and a moved volume gets another replica': [
    aStep([HOST, DATA]),
    aStep([{ ...HOST, ...DATA }, {}]),
    aStep([{ ...HOST, ...DATA, replicas: 2 }, {}]),
  ],
  'a service stops as a whole to free a host port': [
    aStep([{ ...HOST, ...ROUTE, dependsOn: ['s3'] }, {}, {}]),
    aStep([{ ...ROUTE, dependsOn: ['s3'] }, HOST, { version: 2 }]),
  ],
  'a route passes from a service that stops for another successor': [
    aStep([{ replicas: 3 }, { ...ROUTE, ...DATA }]),
    aStep([{ replicas: 3, ...ROUTE }, undefined, { program: 2, ...DATA }]),
  ],
  'surplus replicas make room for a successor': [
    aStep([{ ...HOST, ...ROUTE, replicas: 3 }]),
    aStep([{ ...HOST, ...ROUTE, version: 2 }]),
  ],
  'a group with a host port on every node is renamed': [
    aStep([{ ...MEMBER, ...HOST, replicas: 3 }]),
    aStep([undefined, { program: 1, ...MEMBER, ...HOST, replicas: 3 }]),
  ],
  'a host port passes to a member that its holder depends on': [
    aStep([MEMBER, { ...MEMBER, ...HOST }]),
    aStep([
      { ...MEMBER, ...HOST },
      { ...MEMBER, dependsOn: ['s1'] },
    ]),
  ],
  'a joined service waits for its host port on the node that has the data': [
    aStep([
      { ports: { 8081: 'host' } },
      { ...HOST, replicas: 3 },
      { joins: 's1', networks: {}, ...DATA },
    ]),
    aStep([HOST, { ports: { 8081: 'host' }, replicas: 3 }, { joins: 's1', networks: {}, ...DATA }]),
  ],
  'the update of a start-first service begins before it stops for its successor': [
    aStep([{ ...HOST, ...ROUTE }]),
    aStep([{ ...ROUTE, dependsOn: ['s2'] }, {}, HOST]),
  ],
  'a service holds no place for the host port that it has given to its dependency': [
    aStep([{ ...HOST, replicas: 3, dependsOn: ['s2'] }, {}]),
    aStep([{ replicas: 3, dependsOn: ['s2'] }, HOST]),
  ],
  'a renamed service stops with the others on a network that is created again': [
    aStep([ROUTE, {}]),
    withNetwork(aStep([undefined, {}, { program: 1, ...ROUTE }]), 'n', { ipv6: true }),
  ],
  'a network is renamed and becomes attachable': [
    aStep([{}, {}]),
    { ...withNetwork(aStep([ON_M, ON_M]), 'm', {}), crashing: 's1' },
    { ...withNetwork(aStep([ON_M, ON_M], 0, 's1'), 'm', { attachable: true }), isAtomic: true },
  ],
  'a member joins a service with data that is renamed': [
    aStep([
      { ...MEMBER, ...DATA },
      { ...MEMBER, joins: 's1', networks: {} },
    ]),
    aStep([
      undefined,
      { ...MEMBER, joins: 's3', networks: {} },
      { program: 1, ...MEMBER, ...DATA, hasHealthCheck: true },
    ]),
  ],
  'one of two replicas has an address that becomes static': [
    aStep([{ replicas: 2, order: 'stop-first' }]),
    aStep([{ replicas: 2, order: 'stop-first' }, { networks: { n: 2 } }]),
  ],
  'a service crashes after it has given its volume away': [
    aStep([DATA, {}]),
    aStep([{}, DATA], 0, 's1'),
  ],
  'an atomic rollback returns a port to a service that waits for its dependency': [
    aStep([{}, { ...MESH, ...CHECKED }]),
    { ...aStep([{ version: 2 }, CHECKED, MESH], 0, 's2'), isAtomic: true },
  ],
  'a new service is replaced to leave the network that its deploy replaces': [
    aStep([{}, MESH]),
    aStep([{}, undefined, { ...MESH, ...DATA }], 1),
  ],
  'a volume returns from a service that has never started with it': [
    aStep([{ volumes: { w: 'rw' } }, { ...DATA, ...HOST }]),
    aStep([{ volumes: { w: 'rw', v: 'rw' } }, undefined, { program: 2, ...HOST }], 0, 's1'),
    { ...aStep([{ volumes: { w: 'rw' } }, { ...DATA, ...HOST }]), isRollback: true },
  ],
  'a member is not stopped while its peer runs a crashing image': [
    aStep([MEMBER, MEMBER]),
    aStep([MEMBER, { ...MEMBER, setting: 1 }], 0, 's1'),
  ],
  'a port of the mesh passes to another service in host mode': [
    aStep([{ ...MEMBER, ...MESH }, MEMBER]),
    aStep([MEMBER, { ...MEMBER, ...HOST }]),
  ],
  'the only peer of a member stops for a volume that is created again': [
    withVolume(aStep([{ ...MEMBER, ...DATA }, MEMBER]), 1),
    withVolume(
      aStep([
        { ...MEMBER, ...DATA },
        { ...MEMBER, version: 2 },
      ]),
      2,
    ),
  ],
  'a deploy finishes the rename of a member that a failed peer has held up': [
    aStep([
      { ...MEMBER, ...HOST },
      { ...MEMBER, ...DATA },
    ]),
    aStep([undefined, { ...MEMBER, ...DATA }, { ...MEMBER, ...HOST, program: 1 }], 0, 's2'),
    aStep([undefined, { ...MEMBER, ...DATA }, { ...MEMBER, ...HOST, program: 1, version: 2 }]),
  ],
  'an atomic rollback removes a port and a service that a failed deploy has added': [
    aStep([ROUTE, {}]),
    aStep([{ ...ROUTE, ...HOST }, {}, {}], 0, 's2'),
    { ...aStep([{ ...ROUTE, ...HOST, hasHealthCheck: true }, {}, {}], 0, 's1'), isAtomic: true },
  ],
  'a volume has a home before its first write': [
    aStep([MEMBER, MEMBER]),
    aStep([{ ...MEMBER, ...DATA, dependsOn: ['s2'] }, MEMBER], 0, 's2'),
    aStep([{ ...MEMBER, ...DATA, dependsOn: ['s2'] }, MEMBER]),
  ],
  'the replicas of a member stay apart when the group has more members than nodes': [
    aStep([MEMBER, { ...MEMBER, replicas: 3 }, { joins: 's1', networks: {} }]),
    aStep([MEMBER, { ...MEMBER, replicas: 3, ...DATA }, { joins: 's1', networks: {} }]),
  ],
  'a rollback creates a service with the update order that it had kept': [
    aStep([{}]),
    aStep([{}, MESH]),
    aStep([{}, { ...MESH, ...ROUTE }]),
    aStep([{}]),
    { ...aStep([{}, { ...MESH, ...ROUTE }]), isRollback: true },
  ],
  'an address passes between members after a long update of their peers': [
    aStep([MEMBER, { ...MEMBER, networks: { n: 6 } }, { ...CHECKED, dependsOn: [], replicas: 3 }]),
    aStep([
      { ...MEMBER, networks: { n: 6 } },
      MEMBER,
      { ...CHECKED, dependsOn: [], replicas: 3, version: 2 },
    ]),
  ],
  'a global service returns to its other nodes before its last task is replaced': [
    aStep([DATA, { ...ROUTE, replicas: 'global' }]),
    aStep([{}, { ...ROUTE, ...DATA, replicas: 'global' }], 0, 's2'),
    aStep([{}, { ...ROUTE, ...DATA, replicas: 'global' }]),
  ],
  'a failed update is deployed again': [aStep([{}]), aStep([{}], 0, 's1'), aStep([{}], 0, 's1')],
}

/** The plan of the last step has to say that a service cannot start. */
const BLOCKED: Record<string, readonly Step[]> = {
  'a member outwaits the successor that it depends on, and stays the only writer': [
    aStep([MEMBER, { ...MEMBER, ...DATA, dependsOn: ['s1'] }]),
    aStep([
      { ...MEMBER, ...DATA },
      { ...MEMBER, dependsOn: ['s1'] },
    ]),
  ],
  'a member that is down takes an address from its only peer, on which an update waits': [
    aStep([{ ...MEMBER, ...DATA }, { ...MEMBER, networks: { n: 5 } }, { dependsOn: ['s2'] }]),
    aStep(
      [{ ...MEMBER, ...DATA }, { ...MEMBER, networks: { n: 5 } }, { dependsOn: ['s2'] }],
      0,
      's1',
    ),
    aStep([{ ...MEMBER, ...DATA, networks: { n: 5 } }, MEMBER, { dependsOn: ['s2'], version: 2 }]),
  ],
  'a member joins a service that gives its address to a member that it depends on': [
    aStep([
      MEMBER,
      { networks: { n: 5 }, dependsOn: ['s1'] },
      { ...MEMBER, joins: 's2', networks: {} },
    ]),
    aStep([
      { ...MEMBER, networks: { n: 5 } },
      { dependsOn: ['s1'] },
      { ...MEMBER, joins: 's2', networks: {} },
    ]),
  ],
}

t.setTimeout(300_000)
for (const [name, steps] of Object.entries({ ...SEQUENCES, ...BLOCKED }))
  t.test(name, async t => {
    const results = await runSequence(steps)
    const faults = results.flatMap(each => each.faults)
    if (!t.same(faults, [])) t.comment(describeSequence(results))
    const verdicts = results.map(({ verdict }) => verdict).join()
    if (name in BLOCKED) t.match(verdicts, /^same,(crashed,)?blocked$/)
    else t.notMatch(verdicts, /also-fresh|blocked/)
  })

t.test('a long joint stop starts each service once, and with its host port', async t => {
  const results = await runSequence([
    aStep([{}, { ports: { 8080: 'ingress', 8081: 'host' }, ...DATA }, {}, { dependsOn: ['s3'] }]),
    withNetwork(
      aStep([MESH, { ports: { 8081: 'host' }, ...DATA }, {}, { dependsOn: ['s3'] }]),
      'n',
      { subnet: { id: 0, prefix: 25 } },
    ),
  ])
  t.same(
    results.flatMap(each => each.faults),
    [],
  )
  const { containers = [], startMs = 0 } = results.at(-1)?.evidence ?? {}
  const started = containers.filter(({ startedMs }) => startedMs > startMs)
  t.same(started.map(({ task }) => task.serviceName).toSorted(), [
    'app_s1',
    'app_s2',
    'app_s3',
    'app_s4',
  ])
})
