// Runs random sequences of deploys, renames, crashes, rollbacks and syncs on the stack `shop`,
// which an administrator, a Git link with every permission, and the limited user bob all change.
import type { Test } from 'tap'
import { PublishMode, type ServiceSpec, TaskState } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aSpec } from '../api/fixture.ts'
import { aLinkedStack } from '../git/fixture.ts'
import { SECOND } from '../world.ts'
import { apiOf, ROOT } from './fixture.ts'
import { SequenceOracle } from './sequence-oracle.ts'

const STEPS = 14
const NAMES = ['shop_a', 'shop_b', 'shop_c']

export interface SequenceReport {
  readonly violations: string[]
  /** The kinds of step that were accepted at least once. */
  readonly accepted: Set<string>
}

export async function runSequences(t: Test, first: number, count: number): Promise<SequenceReport> {
  const report: SequenceReport = { violations: [], accepted: new Set() }
  for (let seed = first; seed < first + count; seed++) {
    const teardowns: (() => unknown)[] = []
    const scope = new Proxy(t, {
      get: (_, key) => (key === 'teardown' ? teardowns.push.bind(teardowns) : Reflect.get(t, key)),
    })
    await runSequence(scope, seed, report)
    for (const teardown of teardowns.toReversed()) await teardown()
  }
  return report
}

async function runSequence(t: Test, seed: number, report: SequenceReport): Promise<void> {
  const random = seededRandom(seed)
  const pick = <T>(...options: readonly T[]): T =>
    options[Math.floor(random.next() * options.length)] as T
  const g = await aLinkedStack(t)
  const { store } = g.w
  const agent = g.w.agent('n1')
  const usual = agent.outcome
  agent.outcome = task =>
    task.spec?.container?.image === 'slow' ? TaskState.STARTING : usual(task)
  const api = await apiOf({ ...g.w.deps, nodeId: () => 'n1' }, g.control)
  const { bob } = api
  const oracle = new SequenceOracle(store)

  const route = (allow: readonly string[], path = '') => ({
    host: 'tool.test',
    port: 80,
    path,
    allow,
  })
  const port = (published: number, target: number, hostIp = '') => ({
    published,
    target,
    hostIp,
    mode: PublishMode.INGRESS,
  })
  const mounts = [{ source: 'shop_data', target: '/data', type: 1 }]
  const service = (name: string, container: object, routes: object[], ports: object[]) =>
    aSpec(name, {
      task: { container: { ...container, mounts: pick([], [], mounts) } },
      routes,
      endpoint: { ports },
    })
  const adminFile = (privileged: boolean): ServiceSpec[] => [
    service(
      pick(...NAMES),
      { image: `tool:${pick(1, 2)}`, privileged },
      [route(['10.9.9.9/32'])],
      [port(8080, 80, '127.0.0.1')],
    ),
  ]
  const bobsFile = (): ServiceSpec[] => {
    const name = pick(...NAMES)
    const routes = pick(
      [route([])],
      [route(['0.0.0.0/0'])],
      [route(['10.9.9.9/32'])],
      [route(['0.0.0.0/0'], '/api')],
      [{ host: 'bank.test', port: 80 }],
    )
    const ports = pick(
      [],
      [port(8080, 80, '127.0.0.1')],
      [port(8080, 80)],
      [port(8080, 80), port(9000, 2375)],
      [port(7000, 80)],
    )
    const side = aSpec('shop_side', {
      task: { container: { image: 'bobs:1', networkMode: `service:${name}` } },
    })
    return [
      service(name, { image: pick('bobs:1', 'bobs:2', 'bad', 'slow') }, routes, ports),
      ...pick([], [], [side]),
    ]
  }
  const deploy = (who: Caller, name: string, services: ServiceSpec[]) =>
    api.call(who, 'deployStack', {
      name,
      services,
      prune: pick(true, true, false),
      atomic: pick(false, false, true),
    })

  // Another stack has fallen back to a revision whose route and port its newest spec lacks.
  const bank = (image: string, host: string, published: number) =>
    aSpec('bank_web', {
      task: { container: { image } },
      routes: [{ host, port: 80 }],
      endpoint: { ports: [port(published, 80)] },
    })
  await api.call(ROOT, 'deployStack', {
    name: 'bank',
    services: [bank('web:1', 'bank.test', 7000)],
  })
  const commits = ['aaaaaaa0']
  await g.push('aaaaaaa0', adminFile(true), 0)
  await g.link({ roles: ['admin'] })
  await g.run(90 * SECOND, 6 * SECOND)
  await api.call(ROOT, 'deployStack', {
    name: 'bank',
    services: [bank('bad', 'www.bank.test', 7001)],
  })
  await g.run(10 * SECOND, 2 * SECOND)
  oracle.permitCurrent()

  const steps: Record<string, () => Promise<unknown>> = {
    'admin deploys': async () => {
      await deploy(ROOT, 'shop', adminFile(pick(true, true, false)))
      oracle.permitCurrent()
    },
    'admin pushes': () => {
      commits.push(`aaaaaaa${commits.length.toString(16)}`)
      return g.push(commits.at(-1) ?? '', adminFile(pick(true, false, false)), 0)
    },
    'bob deploys': () => deploy(bob, 'shop', bobsFile()),
    'bob rolls back the stack': () =>
      api.call(bob, 'rollBackStack', { name: 'shop', revision: pick(0, 1, 2) }),
    'bob rolls back a service': () =>
      api.call(bob, 'updateService', { id: pick(...NAMES), rollback: true }),
    'bob syncs': () => api.call(bob, 'syncGit', { stack: 'shop', force: pick(true, false) }),
    'bob chooses a commit': () =>
      api.call(bob, 'syncGit', { stack: 'shop', commit: pick(...commits), force: true }),
    'bob resumes the link': () => api.call(bob, 'resumeGit', { stack: 'shop' }),
    "bob's tasks crash": async () => {
      for (const _ of [1, 2]) {
        for (const task of agent.tasks.values())
          if (task.spec?.container?.image.startsWith('bobs')) agent.report(task, TaskState.FAILED)
        await g.run(8 * SECOND, 2 * SECOND)
      }
    },
  }
  const history: string[] = []
  const check = (response = ''): void => {
    const found = [
      ...oracle.violations(),
      ...(response.includes('bank_') ? ['a response names bank'] : []),
    ]
    report.violations.push(
      ...found.map(text => `seed ${seed}: ${text}, after: ${history.join(', ')}`),
    )
  }
  const known = report.violations.length
  while (history.length < STEPS && report.violations.length === known) {
    const name = pick(...Object.keys(steps), 'bob deploys', 'bob deploys', 'bob deploys')
    const response = await steps[name]?.().then(
      result => {
        report.accepted.add(name)
        history.push(name)
        return JSON.stringify(result)
      },
      (error: Error) => {
        history.push(`${name} (rejected)`)
        return error.message
      },
    )
    for (const ms of pick([SECOND], [SECOND, 12 * SECOND], [SECOND, 12 * SECOND, 80 * SECOND])) {
      await g.run(ms, ms / 8)
      // The link deploys the newest commit on behalf of the user who pushed it.
      const { attempt } = store.view(tx => tx.list('link'))[0] ?? {}
      if (attempt?.commit === commits.at(-1)) oracle.permitRevision(attempt?.revision ?? 0)
      check(name.startsWith('bob') ? response : '')
    }
  }
}
