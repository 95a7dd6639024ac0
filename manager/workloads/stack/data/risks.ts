// A deploy that puts data at risk is rejected or, if it is forced, has marked steps.
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { type DataRisk, rejectRisks } from '../../../data/risks.ts'
import { serviceRisks } from '../../../data/service-risks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { leftOverWriterRisks } from './checks.ts'
import { returnedVolumeRisks } from './returning-volumes.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

const MARK_KINDS = {
  'second-writer': v1.StepMark.Kind.SECOND_WRITER,
  'empty-database': v1.StepMark.Kind.DATA_LEFT_BEHIND,
} as const

/** @throws StatusError FailedPrecondition unless the deploy is forced */
export function checkRisks(tx: ReadTx, comparison: StackComparison): void {
  const { force, commit, name, isRollback } = comparison.declared
  if (force) return
  const deploy = commit ? `git sync ${name}` : 'deploy'
  const command = isRollback ? `stack rollback ${name}` : deploy
  rejectRisks(deployRisks(tx, comparison), `skein ${command} --force`)
}

/** Call this before the stack's data is assigned to nodes, like checkRisks(). */
export function markRisks(tx: ReadTx, comparison: StackComparison, plan: StackPlanBuilder): void {
  if (!comparison.declared.force) return
  for (const { service, kind, text } of deployRisks(tx, comparison)) {
    const marks = [make(v1.StepMark, { kind: MARK_KINDS[kind], text })]
    plan.add({ kind: 'service', name: service, marks })
  }
}

function deployRisks(
  tx: ReadTx,
  { declared, earlier, before }: StackComparison,
): readonly DataRisk[] {
  return [
    ...(declared.outsideWriters ?? []),
    ...leftOverWriterRisks(tx, earlier, before),
    ...returnedVolumeRisks(tx, declared.name, before),
    ...serviceRisks(tx, before, declared.isRollback, declared.images),
  ]
}
