// Goal: steady load with 20% noise causes at most one scale-down in 30 minutes, and leader changes,
// redeploys and unresponsive nodes cause none.
// Method: the leader's real loops in virtual time. AUTOSCALE_SEEDS sets the number of seeds.
import t from 'tap'
import { randomBelow, seededRandom } from '../../../runtime/random.ts'
import { aRig } from '../../manager/workloads/autoscale/rig.ts'
import { MINUTE } from '../../manager/workloads/rollout/cluster.ts'
import { SECOND } from '../../manager/world.ts'

const SEEDS = Number(process.env['AUTOSCALE_SEEDS'] ?? 4)
const AUTOSCALE = { min: 2, max: 20, requests: 20, cpus: 0.5 }

t.setTimeout(SEEDS * 600_000)
for (let seed = 1; seed <= SEEDS; seed++)
  await t.test(`seed ${seed}`, { timeout: 600_000 }, async t => {
    const r = await aRig(t)
    const random = seededRandom(seed)
    const tasks = 2 + randomBelow(random, 1_000) / 100
    // All nodes see the same noise, so that it does not average out.
    const noise = (atMs: number): number =>
      0.8 + randomBelow(seededRandom(seed * 1e6 + Math.floor(atMs / 2_000)), 401) / 1_000
    if (seed % 4 < 2) r.load.requests = () => 20 * tasks * noise(r.w.clock.now())
    else r.load.cpus = atMs => 0.5 * tasks * noise(atMs)
    const spec = { autoscale: AUTOSCALE, update: { parallelism: 2, monitorMs: SECOND } }
    const isDisturbed = seed % 2 === 1
    const faults = [
      () => r.changeLeader(),
      (step: number) => r.deploy(`v${step}`, spec),
      () => r.load.unresponsive.add(`n${1 + randomBelow(random, 3)}`),
    ]
    await r.deploy('first', spec)
    // The longest calm and the longest fault both outlast the five-minute window.
    for (const [step, minutes] of [2, 7, 1, 7, 7, 6].entries()) {
      if (isDisturbed && step > 0) await faults[(seed + step) % faults.length]?.(step)
      await r.run(minutes * MINUTE)
      r.load.unresponsive.clear()
    }
    const downs = r.changes.filter(change => Number(change.split('>')[1]) < Number.parseInt(change))
    t.ok(downs.length <= (isDisturbed ? 0 : 1), `changes: ${r.changes.join(' ')}`)
    const count = r.running().length
    t.ok(
      count >= tasks / 1.1 && count <= Math.ceil(tasks * 1.25),
      `${count} tasks for a load of ${tasks}`,
    )
  })
