// Compares this build with another commit, in turns. Managers and agents both come from the commit.
import { builtTree, OWN_TREE } from '../checkout.ts'
import type { Row } from '../report.ts'
import { type FleetOptions, type LoadFigures, runLoad } from './run.ts'

export async function compareWith(
  commit: string,
  rounds: number,
  options: Omit<FleetOptions, 'tree'>,
): Promise<readonly Row[]> {
  const { size, log } = options
  const [own, other]: [LoadFigures[], LoadFigures[]] = [[], []]
  const builds = [
    { name: 'this build', tree: OWN_TREE, results: own },
    { name: commit, tree: await builtTree(commit), results: other },
  ]
  for (let round = 1; round <= rounds; round++)
    for (const { name, tree, results } of round % 2 === 1 ? builds : builds.toReversed()) {
      log(`round ${round} of ${rounds}: ${size.nodes} nodes, ${name}`)
      results.push(await runLoad({ ...options, tree }))
    }
  const row = (what: string, unit: Row['unit'], value: (figures: LoadFigures) => number): Row => ({
    what,
    unit,
    skein: own.map(value),
    peer: other.map(value),
  })
  const perTaskMs = (seconds: number): number => (seconds / size.tasks) * 1000
  return [
    row(`${size.tasks} tasks, from created to running`, '/s', f => size.tasks / f.created),
    row('  CPU time of the leader for each', 'ms', f => perTaskMs(f.leaderCpu)),
    row('  CPU time of all managers for each', 'ms', f => perTaskMs(f.managersCpu)),
    row('  CPU time of all agents for each', 'ms', f => perTaskMs(f.agentsCpu)),
    row(`rolling update of ${size.updatedServices} services`, 's', f => f.updated),
    row('  CPU time of all managers', 's', f => f.updateCpu),
    row('sessions lost', 'times', f => f.sessionsLost),
  ]
}
