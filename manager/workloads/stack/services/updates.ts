// Computes what a stored service becomes when a deploy or rollback declares it.
import { type Service, type ServiceSpec } from '../../../../proto/index.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { hasCompleted, isDesired } from '../../../../services/task/task.ts'
import { isRollback } from '../../../../services/release/update.ts'
import { replacesTasks } from '../../../../services/spec/diff.ts'
import { effectiveService } from '../../../../services/release/rollout.ts'
import { rolloutOf } from '../../../../services/release/rollout-record.ts'
import { hasFailedRevision } from '../../../../services/release/working-revision.ts'
import { restoredImages } from '../../../nodes/engines/image-id.ts'
import { type SpecOrigin, admitServiceUpdate } from '../../admission/service.ts'
import { transition } from '../../rollout/machine.ts'
import { rolledBackService } from '../../rollout/restore.ts'
import { updatedWithoutRestart, withCreatedSources } from '../paths/compat.ts'
import type { Tx } from '../../../state/store/types.ts'
import type { PortRelease } from '../../../allocator/ports.ts'
import { releasedPorts } from '../handover/ports.ts'
import { renewsVolumes } from '../data/kept-volumes.ts'
import type { DeclaredService, DeclaredStack } from '../model/declared.ts'
import { requireOwnedByStack } from '../model/ownership.ts'
import { type PayloadKind, withVersions } from './payloads.ts'
import { nextForceUpdate } from './restarts.ts'
import { changedFileTargets } from '../data/seeded-files.ts'
import { withStoredOrder } from './stored-order.ts'
import { withStoredIds } from './stored-references.ts'
import { repeatsMigration } from './migration-errors.ts'

type Versions = Readonly<Record<PayloadKind, ReadonlyMap<string, string>>>

export class StackServiceUpdates {
  readonly isReleased: PortRelease
  readonly #tx: Tx
  readonly #declared: DeclaredStack
  readonly #versions: Versions

  /** @param versions the stored name of each declared secret and config */
  constructor(tx: Tx, declared: DeclaredStack, versions: Versions) {
    this.#tx = tx
    this.#declared = declared
    this.#versions = versions
    this.isReleased = releasedPorts(declared.services.map(({ spec }) => spec))
  }

  replaces(stored: Service, declared: DeclaredService): boolean {
    // Comparing with another stack's spec would let the caller test guesses of its hidden values.
    requireOwnedByStack(this.#declared.name, 'service', stored)
    const next = this.updated(stored, declared)
    return !!next?.spec && !!stored.spec && replacesTasks(stored.spec, next.spec)
  }

  updated(stored: Service, { spec }: Pick<DeclaredService, 'spec'>): Service | undefined {
    const created = withCreatedSources(withVersions(spec, this.#versions), stored.spec)
    const requested = withStoredOrder(withStoredIds(this.#tx, created, stored.spec), stored.spec)
    // Preserve the force-update counter, which the Compose file does not contain. A rollback
    // discards a revision that is still waiting to be rolled out, including any forced update in
    // that revision.
    const running = (this.#declared.isRollback && effectiveService(stored).spec) || stored.spec
    const changesFiles = changedFileTargets(this.#tx, this.#declared, stored).length > 0
    const task = requested.task && {
      ...requested.task,
      forceUpdate: changesFiles
        ? nextForceUpdate(stored, this.#tx.tasksOfService(stored.id))
        : (running?.task?.forceUpdate ?? 0) + (renewsVolumes(stored, this.#declared) ? 1 : 0),
    }
    const next = this.changed(stored, { ...requested, task }, updatedWithoutRestart)
    // Status advises a stack rollback if new files fail, so a rollback does not record the change.
    if (next && changesFiles)
      return { ...next, filesChangedAtMs: this.#declared.isRollback ? 0 : this.#declared.nowMs }
    const runsAgain =
      (next && this.#repeatsUndoneRun(stored, next)) ||
      repeatsMigration(this.#tx, this.#declared, stored, next)
    if (!task || !runsAgain) return next
    const forceUpdate = nextForceUpdate(stored, this.#tx.tasksOfService(stored.id))
    return this.changed(
      stored,
      { ...requested, task: { ...task, forceUpdate } },
      updatedWithoutRestart,
    )
  }

  /** A task that completed before its revision was rolled back must not count for a new deploy. */
  #repeatsUndoneRun(stored: Service, next: Service): boolean {
    if (this.#declared.isRollback || !isRollback(stored)) return false
    const tasks = this.#tx.tasksOfService(stored.id)
    return (
      !tasks.some(isDesired) &&
      tasks.some(task => hasCompleted(task) && isDirty(task, stored) && !isDirty(task, next))
    )
  }

  /** A rollback is validated like any other update, but skips the rollout phases. */
  changed(
    stored: Service,
    spec: ServiceSpec,
    update: typeof admitServiceUpdate,
  ): Service | undefined {
    const origin = this.origin(spec)
    const next = update(this.#tx, stored, spec, origin)
    if (!next?.spec || next.spec === stored.spec) return next
    if (!this.#declared.isRollback) return resumedAfterPeer(next, origin.nowMs)
    return rolledBackService(this.#tx, stored, next.spec, origin, this.#declared.rollbackCause)
  }

  origin(spec: ServiceSpec): Required<SpecOrigin> {
    const { nowMs, message, images = new Map() } = this.#declared
    const resolved = this.#declared.isRollback ? restoredImages(spec) : images
    return {
      nowMs,
      message,
      images: resolved,
      mayChangeMode: true,
      announces: true,
      from: this.#declared.isRollback ? 'revision' : 'file',
      isReleased: this.isReleased,
    }
  }
}

/** Scaling keeps an update paused, but a deploy continues one that only a peer's failure paused. */
function resumedAfterPeer(service: Service, nowMs: number): Service {
  const isPausedForPeer = hasFailedRevision(service) && Boolean(rolloutOf(service).pause?.name)
  return isPausedForPeer ? transition(service, { kind: 'amend' }, nowMs) : service
}
