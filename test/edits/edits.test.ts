// Goal: generated sequences of valid edits deploy, and their plans come true.
// Method: see docs/contributing/edits.md. The later tests show that each check can fail.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { type StackStep, v1 } from '../../proto/index.ts'
import type { Evidence } from './evidence.ts'
import { aService, type FileModel } from './model.ts'
import { checkStatements, runSequence } from './run.ts'
import { testSeeds } from './seeds.ts'

const { Order, OnFailure } = v1.ServiceEffects

t.setTimeout(120_000)
testSeeds(t, [1, 5], 4)

/** s1 has a port and a volume, and s2 has a route. */
function aFile(version: number): FileModel {
  return {
    services: {
      s1: { ...aService(1, 'n'), version, ports: { 8080: 'ingress' }, volumes: { v: 'rw' } },
      s2: { ...aService(2, 'n'), version, routes: ['shop.example.com'], hasHealthCheck: true },
    },
    networks: { n: { subnet: undefined, attachable: false, ipv6: false } },
    volumes: { v: 0 },
  }
}

t.test('the checks detect false statements', async t => {
  const results = await runSequence([
    { file: aFile(1), edits: [] },
    { file: aFile(2), edits: [], crashing: 's2' },
    { file: aFile(3), edits: [] },
  ])
  const faults = results.flatMap(each => each.faults)
  t.same(faults, [])
  const [, failed, updated] = results.map(({ evidence }) => evidence) as Evidence[]
  const lie = (
    evidence: Evidence | undefined,
    name: string,
    change: Partial<StackStep>,
  ): string => {
    const plan = evidence?.plan.map(step => (step.name === name ? { ...step, ...change } : step))
    return checkStatements({ ...evidence, plan, unfinished: [] } as Evidence).join('\n')
  }
  const saying = (order: number, more = {}) => ({
    effects: make(v1.ServiceEffects, { order, ...more }),
  })
  t.match(lie(updated, 'app_s1', saying(Order.START_FIRST)), /stopped before another was ready/)
  t.match(lie(updated, 'app_s2', saying(Order.STOP_FIRST)), /two containers overlapped/)
  t.match(lie(updated, 'app_s2', saying(Order.NO_RESTART)), /a container was replaced/)
  t.match(lie(updated, 'app_s2', { effects: null }), /unchanged for app_s2/)
  t.match(lie(updated, 'app_s1', { marks: [] }), /port 8080 failed/)
  t.match(lie(updated, 'app_s2', { marks: [make(v1.StepMark, {})] }), /nothing was interrupted/)
  const held = { ...saying(Order.STOP_FIRST, { gap: v1.ServiceEffects.Gap.HELD }), marks: [] }
  t.match(lie(updated, 'app_s1', held), /port 8080 failed/, 'only a route holds requests')
  const data = [{ name: 'app_v', nodes: ['n9'] }]
  t.match(
    lie(updated, 'app_s1', saying(Order.STOP_FIRST, { data })),
    /app_v of app_s1 is on \[n9\]/,
  )
  const isFinal = saying(Order.START_FIRST, { onFailure: OnFailure.FALLS_BACK })
  const withoutWorking = { ...failed, endMs: 0 } as Evidence
  t.match(lie(withoutWorking, 'app_s2', isFinal), /no working container runs/)

  const writer = updated?.containers.findLast(({ task }) => task.serviceName === 'app_s1')
  const second = { ...writer, task: { ...writer?.task, serviceName: 'app_s2' } }
  const containers = [...(updated?.containers ?? []), second]
  t.match(lie({ ...updated, containers } as Evidence, '', {}), /both had app_v for writing/)
})
