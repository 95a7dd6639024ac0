// Repositories with submodules and LFS files, and a server for them on the loopback address.
import { createHash } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { type LocalRepository, TOKEN } from './servers.ts'

export const LOGIN = `Basic ${btoa(`x-access-token:${TOKEN}`)}`
export const LFS_ATTRIBUTES = { '.gitattributes': '*.bin filter=lfs diff=lfs merge=lfs -text\n' }

export function addSubmodule(
  parent: LocalRepository,
  path: string,
  url: string,
  commit: string,
): string {
  for (const [key, value] of Object.entries({ path, url }))
    parent.git('config', '-f', '.gitmodules', `submodule.name.of.${path}.${key}`, value)
  parent.git('add', '.gitmodules')
  parent.git('update-index', '--add', '--cacheinfo', `160000,${commit},${path}`)
  return parent.commit(`Add ${path}`, {})
}

/** @see https://github.com/git-lfs/git-lfs/blob/main/docs/api/batch.md */
export class LfsStore {
  /** The origin from which objects are downloaded. */
  storage = ''
  /** If set, it is sent instead of each object, and the response never ends. */
  excess = ''
  readonly #objects = new Map<string, string>()

  /** @returns the pointer */
  add(content: string): string {
    const oid = createHash('sha256').update(content).digest('hex')
    this.#objects.set(oid, content)
    return `version https://git-lfs.github.com/spec/v1\noid sha256:${oid}\nsize ${content.length}\n`
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method === 'GET' && this.excess) return void response.write(this.excess)
    if (request.method === 'GET')
      return void response.end(this.#objects.get(request.url?.slice(-64) ?? ''))
    const batch = (await json(request)) as { objects: readonly { oid: string }[] }
    const objects = batch.objects.map(each =>
      this.#objects.has(each.oid)
        ? { ...each, actions: { download: { href: `${this.storage}/lfs/${each.oid}` } } }
        : { ...each, error: { code: 404, message: 'Object does not exist' } },
    )
    response.setHeader('content-type', 'application/vnd.git-lfs+json')
    response.end(JSON.stringify({ objects }))
  }
}
