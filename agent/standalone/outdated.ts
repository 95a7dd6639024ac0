// Finds the protections that a container from 0.4 gets only when it is recreated.
import pLimit from 'p-limit'
import type { Task } from '../../proto/index.ts'
import { detach } from '../../runtime/detach.ts'
import { inlineFileLoss } from '../../services/docker/containers/inline-files.ts'
import { COMPOSE_LABEL } from '../../services/project/compose-project.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'
import type { TaskDeps } from '../executor/docker/controller-deps.ts'
import { lacksLeaseFile } from './lease-file.ts'

type OutdatedDeps = Pick<TaskDeps, 'adapter' | 'changed' | 'log'>

const NO_LEASE = 'after a reboot, it may write to its exclusive volume while another node does'
/** The engine walks a container's file system to list its changes. */
const searches = pLimit(1)

export class OutdatedCheck {
  readonly #deps: OutdatedDeps
  /** Undefined until the search begins. */
  #loss: string | undefined

  constructor(deps: OutdatedDeps) {
    this.#deps = deps
  }

  /** Returns ContainerStatus.outdated, or ''. */
  check(task: Task, inspect: ContainerInspectData): string {
    const isOfCompose = task.spec?.container?.labels[COMPOSE_LABEL] !== undefined
    if (this.#loss === undefined && isOfCompose && !task.engine?.uploads && inspect.State.Running) {
      this.#loss = ''
      detach(
        this.#deps.log,
        'find inline files',
        searches(() => this.#search(task, inspect)),
      )
    }
    const files = this.#loss && `on another node, it ${this.#loss} (inline secrets and configs)`
    return [lacksLeaseFile(task, inspect) && NO_LEASE, files].filter(Boolean).join('; ')
  }

  async #search(task: Task, { Id: id, Created }: ContainerInspectData): Promise<void> {
    const { adapter } = this.#deps
    const stat = (path: string): Promise<string | undefined> => adapter.stat(id, path)
    this.#loss = await adapter
      .changes(id)
      .then(changes => inlineFileLoss(task, { createdAtMs: Date.parse(Created), changes, stat }))
      .catch(() => 'may lose files')
    if (this.#loss !== '') this.#deps.changed()
  }
}
