import { edit, type Mistake } from './mistake.ts'

/** Bugs to inject into the code that batches the control loops' writes to the store. */
export const STORE: readonly Mistake[] = [
  {
    name: 'batches are limited only by change count and not by size',
    scenario: 'large-specs',
    reports: /change was rejected.* is over the limit/,
    edits: [
      edit(
        'manager/state/store/batch.ts',
        'this.#changes >= this.#maxChanges || this.#bytes >= this.#maxBytes',
        'this.#changes >= this.#maxChanges',
      ),
      edit(
        'manager/state/store/batch.ts',
        'const canBeLess = load.writers > 1 || (load.changes > 1 && maxBytes > LEAST_BYTES)',
        'const canBeLess = false',
      ),
    ],
  },
  {
    name: 'a rejected change blocks all other changes',
    scenario: 'large-specs',
    reports: /after the storm: service web/,
    edits: [
      edit(
        'manager/controller/writer.ts',
        'await this.#setAside(work.subject(item), error)',
        'throw error',
      ),
    ],
  },
]
