// Goal: renaming or rewiring a stack's services takes work in proportion to their number.
// Method: count the function calls of a deploy and of the loop's next pass, for two sizes.
import { Session } from 'node:inspector/promises'
import { Registry } from 'prom-client'
import t from 'tap'
import { advanceHandovers } from '../../../../manager/workloads/stack/handover/advance.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { bench } from '../../api/fixture.ts'
import { apiOf, requestOf } from '../../isolation/fixture.ts'

const session = new Session()
session.connect()
await session.post('Profiler.enable')
await session.post('Profiler.startPreciseCoverage', { callCount: true })
t.teardown(() => session.disconnect())

/** Returns the calls of each of the project's functions since the last time. */
async function takeCalls(): Promise<ReadonlyMap<string, number>> {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  return new Map(
    result
      .filter(({ url }) => url.startsWith('file:') && !url.includes('/node_modules/'))
      .flatMap(({ url, functions }) =>
        functions.map(
          ({ functionName, ranges: [range] }) =>
            [`${url} ${functionName} ${range?.startOffset}`, range?.count ?? 0] as const,
        ),
      ),
  )
}

type StackFile = (count: number, isChanged: boolean) => string

async function callsOf(
  file: StackFile,
  count: number,
  flags: object,
): Promise<ReadonlyMap<string, number>> {
  const { store, clock, newId } = await bench()
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const deps = { store, clock, random: seededRandom(9), log: silentLog, nodeId: () => 'm1' }
  const api = await apiOf({ ...deps, registry: new Registry() })
  await api.deploy(api.bob, 'shop', file(count, false))
  await store.update(tx => {
    for (const { id: serviceId, spec, meta } of tx.list('service')) {
      const { name: serviceName = '', labels: serviceLabels = {} } = spec?.annotations ?? {}
      const status = { state: TaskState.RUNNING, runningAtMs: 1, appliedAtMs: 1 }
      const slot = { slot: 1, nodeId: 'm1', desiredState: TaskState.RUNNING, status }
      const revision = { spec: spec?.task ?? {}, specVersion: meta?.specVersion ?? 0 }
      const names = { id: newId(), serviceId, serviceName, serviceLabels }
      tx.create('task', make(v1.Task, { ...names, ...slot, ...revision }))
    }
  })
  await takeCalls()
  await api.call(api.bob, 'deployStack', { ...requestOf('shop', file(count, true)), ...flags })
  await store.update(tx => advanceHandovers(tx, 'shop', clock.now()))
  return takeCalls()
}

const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => `  ${line(at)}\n`).join('')

const renamed =
  (more: (at: number) => string): StackFile =>
  (count, isChanged) =>
    `volumes:\n${lines(count, at => `v${at}: {}`)}services:\n${lines(count, at => `${isChanged ? 'b' : 'a'}${at}: {image: "app${at}:1", ${more(at)}}`)}`

const FILES: Readonly<Record<string, StackFile>> = {
  'other names': renamed(() => ''),
  'other names, with volumes': renamed(at => `volumes: ["v${at}:/data"]`),
  'other names, without pruning': renamed(at => `volumes: ["v${at}:/data"]`),
  'another network': (count, isChanged) => {
    const network = isChanged ? 'y' : 'x'
    const service = (at: number) => `a${at}: {image: "app${at}:1", networks: [${network}]}`
    return `networks: {${network}: {}}\nservices:\n${lines(count, service)}`
  },
}

const sum = (calls: ReadonlyMap<string, number>): number =>
  [...calls.values()].reduce((a, b) => a + b, 0)

for (const [name, file] of Object.entries(FILES))
  t.test(`four times as many services cost less than five times as much: ${name}`, async t => {
    const flags = name.includes('without pruning') ? { prune: false, force: true } : {}
    const [few, many] = [await callsOf(file, 25, flags), await callsOf(file, 100, flags)]
    const fastestGrowing = [...many]
      .filter(([key, count]) => count > 8 * (few.get(key) ?? 0))
      .sort((a, b) => b[1] - a[1])
      .slice(0, 25)
      .map(each => each.join(' '))
    t.ok(sum(few) > 0 && sum(many) < 5 * sum(few), `${sum(few)} and ${sum(many)} calls`, {
      fastestGrowing,
    })
  })
