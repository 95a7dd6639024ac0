// Compares this build with another commit. Managers and agents both come from the commit.
import { besideCommit } from '../checkout.ts'
import type { Row } from '../report.ts'
import { type FleetOptions, type LoadFigures, runLoad } from './run.ts'

export async function compareWith(
  commit: string,
  rounds: number,
  options: Omit<FleetOptions, 'tree'>,
): Promise<readonly Row[]> {
  const { size, log } = options
  const [own, other]: [LoadFigures[], LoadFigures[]] = [[], []]
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}: ${size.nodes} nodes for each build`)
    const figures = await besideCommit(commit, log, build => runLoad({ ...options, ...build }))
    own.push(figures[0])
    other.push(figures[1])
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
