// Generates the successive versions of a Compose file from a seed.
import { type Random, randomBelow, seededRandom } from '../../runtime/random.ts'
import { EDITS, pick } from './edits.ts'
import { aService, composeText, type FileModel, isValid } from './model.ts'

export interface Step {
  readonly file: FileModel
  /** The names of the edits that led to the file. */
  readonly edits: readonly string[]
  /** A service that gets a crashing image in this step only. */
  readonly crashing?: string | undefined
  readonly isAtomic?: boolean
  /** The file is that of an earlier step, and `stack rollback` returns to it. */
  readonly isRollback?: boolean
}

/** The first file gets these edits, so that later steps have something to move or to break. */
const FURNISHING = [
  'add route',
  'add mesh port',
  'add host port',
  'add volume',
  'static address',
  'replicas',
  'health check',
  'depends_on',
  'namespace',
  'group',
]

/** Returns a first deploy and `length` further steps. */
export function generate(seed: number, length: number): readonly Step[] {
  const editor = new Editor(seededRandom(seed))
  const steps: Step[] = [{ file: editor.firstFile(), edits: [] }]
  while (steps.length <= length) steps.push(editor.nextStep(steps))
  return steps
}

export function describeStep({ edits, crashing, isAtomic, isRollback }: Step): string {
  const parts = [isRollback && 'rollback', crashing && `${crashing} crashes`, isAtomic && 'atomic']
  return [...edits, ...parts.filter(Boolean)].join(', ') || 'first deploy'
}

class Editor {
  readonly #random: Random
  #lastId = 0

  constructor(random: Random) {
    this.#random = random
  }

  firstFile(): FileModel {
    const ids = Array.from({ length: 3 + randomBelow(this.#random, 2) }, () => ++this.#lastId)
    const subnet = this.#happens(0.6) ? { id: 0, prefix: 24 } : undefined
    let file: FileModel = {
      services: Object.fromEntries(ids.map(id => [`s${id}`, aService(id, 'n0')])),
      networks: { n0: { subnet, attachable: false, ipv6: false } },
      volumes: {},
    }
    for (const edit of [...FURNISHING.slice(0, 4), ...FURNISHING])
      if (this.#happens(0.5)) file = this.#apply(edit, file) ?? file
    return file
  }

  nextStep(steps: readonly Step[]): Step {
    const earlier = steps.slice(0, -1).findLast(({ crashing }) => !crashing)
    if (earlier && this.#happens(0.12)) return { file: earlier.file, edits: [], isRollback: true }
    let { file } = steps.at(-1) as Step
    const edits: string[] = []
    for (const count = 1 + randomBelow(this.#random, 3); edits.length < count;) {
      const edit = pick(this.#random, Object.keys(EDITS))
      const edited = this.#apply(edit, file)
      if (edited) edits.push(edit)
      file = edited ?? file
    }
    const crashing = this.#happens(0.18)
      ? pick(this.#random, Object.keys(file.services))
      : undefined
    return { file, edits, crashing, isAtomic: this.#happens(crashing ? 0.4 : 0.1) }
  }

  /** Tries the edit on a few objects, and returns undefined if it applies to none of them. */
  #apply(edit: string, before: FileModel): FileModel | undefined {
    const random = this.#random
    const id = this.#lastId + 1
    for (let attempt = 0; attempt < 6; attempt++) {
      const file = structuredClone(before)
      const services = Object.entries(file.services)
      const [name, service] = pick(random, services)
      const others = services.filter(([each]) => each !== name)
      const [otherName, other] = pick(random, others)
      const [networkName, network] = pick(random, Object.entries(file.networks))
      EDITS[edit]?.({ file, random, id, name, service, otherName, other, networkName, network })
      if (!isValid(file) || composeText(file) === composeText(before)) continue
      this.#lastId = id
      return file
    }
    return undefined
  }

  #happens(probability: number): boolean {
    return this.#random.next() < probability
  }
}
