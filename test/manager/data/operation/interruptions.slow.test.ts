// Goal: whichever step of a data operation is interrupted, all of its volumes end up with exactly
// the old or exactly the new data, and no write is lost.
// Method: on a simulated cluster, repeat the operation of each source, and interrupt its first
// step, then its second, and so on. Only a cancellation may end with the old data.
import t from 'tap'
import { Interrupter, type OperationStep } from './interrupter.ts'
import { aSite, type Commands, type Site, SOURCES } from './site.ts'

t.setTimeout(1_800_000)

interface Interruption {
  readonly site: Site
  readonly interrupter: Interrupter
  readonly step: OperationStep
  readonly commands: Commands
}

/** It is too late once the operation has been committed. */
async function cancel({ site, commands }: Interruption): Promise<RegExp> {
  const { exit } = await site.cluster.skein(...commands.cancel.split(' '), '--detach')
  if (exit !== 0) return /^new$/
  // If the node has already created a new volume, the inventory may find it again.
  return commands.created ? /^(old|new)$/ : /^old$/
}

/** Each function returns the data that the volumes must have afterwards. */
const FAULTS: Record<string, (interruption: Interruption) => Promise<RegExp>> = {
  async 'a change of leader'({ interrupter }) {
    await interrupter.changeLeader()
    return /^new$/
  },
  async "a daemon's restart"({ interrupter, step }) {
    await interrupter.restartDaemons(step.nodes)
    return /^new$/
  },
  'a cancellation': cancel,
  async 'a cancellation and a change of leader'(interruption) {
    const expected = await cancel(interruption)
    await interruption.interrupter.changeLeader()
    return expected
  },
}

for (const [source, commandsFor] of Object.entries(SOURCES))
  for (const [fault, inject] of Object.entries(FAULTS))
    t.test(`data from ${source} survives ${fault} at every step`, async t => {
      const site = await aSite(t)
      const interrupter = new Interrupter(site.cluster)
      const tested = new Set<string>()
      for (let isDone = false; !isDone;) {
        const commands: Commands = await commandsFor(site)
        // The number of writes varies, so each kind of step is counted separately.
        const counts = new Map<string, number>()
        let label = ''
        interrupter.choose(({ name }) => {
          counts.set(name, (counts.get(name) ?? 0) + 1)
          label = `${name} ${counts.get(name)}`
          return !tested.has(label)
        })
        await site.begin(commands)
        const step = await interrupter.reach(() => site.isSettled())
        const expected = step ? await inject({ site, interrupter, step, commands }) : /^new$/
        await site.settle()
        t.match(site.outcome(commands), expected, step ? label : 'without an interruption')
        tested.add(label)
        isDone = !step
      }
      t.ok(tested.has('after swap 1'), 'a swap whose response is lost has been tested')
    })
