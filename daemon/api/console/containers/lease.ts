// Holds the record of a container edit. The leader takes over a record that is no longer renewed.
import {
  type ContainerEdit,
  EditAction,
  type StandaloneContainer,
} from '../../../../proto/index.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { newId, systemRandom } from '../../../../runtime/random.ts'
import type { Control } from '../../docker/backend.ts'
import type { InternalDockerClient } from './client.ts'

const RENEW_MS = 4_000

export interface ContainerEditDeps {
  readonly docker: InternalDockerClient
  readonly control: Pick<Control, 'getContainer' | 'updateContainer' | 'removeContainer'>
  readonly clock: Clock
}

export class EditLease {
  readonly #deps: ContainerEditDeps
  readonly #holder = newId(systemRandom)
  #container: StandaloneContainer

  constructor(deps: ContainerEditDeps, container: StandaloneContainer) {
    this.#deps = deps
    this.#container = container
  }

  get containerId(): string {
    return this.#container.id
  }

  get edit(): ContainerEdit {
    if (this.#container.edit) return this.#container.edit
    throw new StatusError('Internal', 'the edit has not begun')
  }

  /** Acquires the lease, and renews it while `work` runs. */
  async hold<T>(first: EditAction, work: () => Promise<T>): Promise<T> {
    await this.record(first)
    const { clock } = this.#deps
    const renew = (): void => {
      cancel = clock.after(RENEW_MS, renew)
      // The next step fails if the lease has been lost.
      this.#send(EditAction.EDIT_RENEW, '').catch(() => undefined)
    }
    let cancel = clock.after(RENEW_MS, renew)
    return work().finally(() => cancel())
  }

  /** @throws StatusError FailedPrecondition or NotFound if the leader has taken over */
  async record(action: EditAction, error = ''): Promise<void> {
    const edit = await this.#send(action, error)
    if (edit) this.#container = { ...this.#container, edit }
  }

  /** Updates the local copy. The leader stored the ID when it created the container. */
  created(id: string): void {
    this.#container = { ...this.#container, edit: { ...this.edit, newId: id } }
  }

  async #send(action: EditAction, error: string): Promise<ContainerEdit | null | undefined> {
    const request = { id: this.containerId, edit: { action, error, holder: this.#holder } }
    return (await this.#deps.control.updateContainer(request)).container?.edit
  }
}
