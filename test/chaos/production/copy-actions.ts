// An administrator makes a sealed copy of a stack that is in use, refreshes it, and removes it.
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { CopyOracle } from './oracle/copies.ts'
import { COPY_SUFFIX } from './plan.ts'
import { backUpStack } from './stack-data-actions.ts'
import { WAIT } from './team.ts'

const REMOVAL_MS = 90_000

export function cloneStack(context: StepContext): Promise<boolean> {
  const { site, team } = context
  return withCopy(context, async copy => {
    await copy.checkSeal(team.live, [
      `http://${site.registry}/`,
      `https://${site.manager.address}:2443/`,
    ])
    return true
  })
}

/** The copy must then have the source's newer records, and must have lost its own. */
export function restoreInto(context: StepContext): Promise<boolean> {
  const { site, team, oracle, app } = context
  return withCopy(context, async (copy, name) => {
    const backedUpMs = Date.now()
    if (!(await backUpStack(context))) return false
    const command = `skein stack restore --yes ${WAIT} ${team.stack} --into ${name}`
    const { code, stderr } = await site.attempt(site.manager, command)
    if (code === 0) await copy.checkContents(backedUpMs)
    else oracle.report({ check: 'restore-failed', app, evidence: stderr.trim() })
    return code === 0
  })
}

/** Records nothing in the episode, because a copy excuses no disturbance of its source. */
async function withCopy(
  context: StepContext,
  use: (copy: CopyOracle, name: string) => Promise<boolean>,
): Promise<boolean> {
  const { site, team, oracle, app } = context
  const name = team.stack + COPY_SUFFIX
  // A writable absolute path cannot be sealed.
  const omitted = team.live.filter(({ storage }) => storage === 'absolute')
  const copy = new CopyOracle(
    oracle,
    team.live.filter(each => !omitted.includes(each)),
  )
  const without = omitted.map(each => ` --without ${each.name}`).join('')
  const clonedMs = Date.now()
  const command = `skein stack clone ${WAIT} ${team.stack} ${name}${without}`
  const { code, stderr } = await site.attempt(site.manager, command)
  if (code === 0) {
    await copy.checkContents(clonedMs)
    await copy.checkOwnData()
  } else oracle.report({ check: 'copy-failed', app, evidence: stderr.trim() })
  const isDone = code === 0 && (await use(copy, name))
  await removeCopy(context, copy, name)
  return isDone
}

async function removeCopy({ site, oracle }: StepContext, copy: CopyOracle, name: string) {
  await site.attempt(site.manager, `skein stack rm ${name}`)
  let left: readonly string[] = []
  const isGone = async (): Promise<boolean> => {
    const stacks = (await site.query('stack ls')) ?? []
    const volumes = await Promise.all(site.nodes.map(node => node.docker('volume', 'ls', '-q')))
    left = [
      ...stacks.flatMap(row => (row['Name'] === name ? `stack ${name}` : [])),
      ...volumes.flatMap(list => list.split('\n')).filter(each => each.startsWith(`${name}_`)),
      ...copy.containers.map(container => container.name),
    ]
    return left.length === 0
  }
  if (!(await waitFor(isGone, REMOVAL_MS, 1_000)))
    oracle.report({ check: 'copy-not-removed', evidence: `still present: ${left.join(', ')}` })
}
