// The containerd store records a load as a new tag, so an archive with a name would take that name
// from a build that ends during the transfer. Such a copy is loaded without it, and tagged later.
// @see docs/design/images.md#image-names
import { StatusError } from '../../../runtime/errors.ts'

const ATTEMPTS = 3

export interface NamedCopy {
  /** Copies the image that has the name now. Returns its ID, or '' if it arrived with the name. */
  load(): Promise<string>
  /** Whether the name still refers to this copy on the other nodes. */
  isCurrent(id: string): Promise<boolean>
  /** Returns the ID of the image that has the name on the receiver. */
  namedId(): Promise<string | undefined>
  tag(id: string): Promise<void>
}

/** @throws StatusError Aborted if the name moves during every attempt */
export async function copyUnderName(name: string, copy: NamedCopy): Promise<void> {
  let replaced = await copy.namedId()
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const id = await copy.load()
    if (id === '') return
    const isCurrent = await copy.isCurrent(id)
    // The receiver may have built the name itself.
    if (![undefined, replaced].includes(await copy.namedId())) return
    if (!isCurrent) continue
    await copy.tag(id)
    // A build that ends after this check has the later tag time.
    if (await copy.isCurrent(id)) return
    replaced = id
  }
  throw new StatusError('Aborted', `image ${name} was rebuilt each time that it was being copied`)
}

/** Returns the ID in an engine's response to a load, or '' if the archive has a name. */
export function loadedId(response: string): string {
  return /Loaded image ID: (sha256:[0-9a-f]{64})/.exec(response)?.[1] ?? ''
}

/** Whether a reference that resolves to this ID is a name, rather than an ID or a digest. */
export function isName(reference: string, id: string): boolean {
  return (
    !reference.includes('@') &&
    ![reference, `sha256:${reference}`].some(each => id.startsWith(each))
  )
}
