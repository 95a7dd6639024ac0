// Simulates `docker buildx build`, `docker push` and the images on the builder, which is node n1.
// A build's content is the text of the file `source` in its context, and that of its bases.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { requireImageName } from '../../manager/access/images.ts'
import { principalOf } from '../../manager/access/principal.ts'
import type { ImageVersion } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { InspectedImage } from '../../services/docker/images/content.ts'
import { repositoryOf, shortName } from '../../services/spec/image.ts'
import type { SimulatedCluster } from './cluster.ts'
import { sha256 } from './node-requests.ts'

interface StoredImage {
  readonly text: string
  readonly digests: Set<string>
  taggedAtMs: number
}

const idOf = (text: string): string => `sha256:${sha256(text)}`
const digestOf = (text: string): string => `sha256:${sha256(`manifest ${text}`)}`

export class SimulatedBuilder {
  /** The texts of all builds, oldest first. */
  readonly builds: string[] = []
  /** Image IDs by short name. */
  readonly names = new Map<string, string>()
  /** Images by ID. */
  readonly images = new Map<string, StoredImage>()
  /** The texts of the registry's images, by short name. It has no others. */
  readonly registry = new Map<string, string>()
  readonly #texts = new Map<string, string>()
  readonly #cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    for (const node of cluster.nodes)
      node.images = path => (node.id === 'n1' || isRegistry(path) ? this.#get(path) : undefined)
    cluster.showProgram = async (_name, words) => this.#docker(words)
    Object.assign(cluster.api, {
      withDockerHost: (use: (host: string) => Promise<void>) => use('unix:///simulated'),
      docker: async (_method: string, path: string) => {
        const json = this.#request(new URL(path, 'http://engine'))
        if (!json) throw new StatusError('NotFound', `${path} not found`)
        return Readable.from([JSON.stringify(json)])
      },
    })
  }

  /** Like `docker build --tag NAME`. */
  build(text: string, ...names: readonly string[]): string {
    const id = idOf(text)
    this.#texts.set(id, text)
    if (!this.images.has(id)) this.images.set(id, { text, digests: new Set(), taggedAtMs: 0 })
    for (const name of names) this.#tag(id, name)
    return id
  }

  publish(name: string, text: string): void {
    this.registry.set(shortName(name), text)
    this.#texts.set(digestOf(text), text)
  }

  textOf({ id, digest }: Partial<ImageVersion>): string | undefined {
    return this.#texts.get(digest || (id ?? ''))
  }

  #docker(words: readonly string[]): void {
    const last = words.at(-1) ?? ''
    if (words[0] === 'push') {
      const image = this.#find(last)
      if (!image) throw new Error(`no such image: ${last}`)
      image.digests.add(`${repositoryOf(last)}@${digestOf(image.text)}`)
      return this.publish(last, image.text)
    }
    const values = (flag: string): string[] => words.filter((_, i) => words[i - 1] === flag)
    const bases = values('--build-context')
      .filter(each => each.includes('://'))
      .map(each => this.#find(each.split('://')[1] ?? '')?.text)
    const text = [...bases, readFileSync(join(last, 'source'), 'utf8')].join('+')
    const id = this.build(text, ...values('--tag'))
    this.builds.push(text)
    const file = words.find(each => each.startsWith('--metadata-file='))?.split('=')[1] ?? ''
    writeFileSync(file, JSON.stringify({ 'containerimage.digest': id }))
  }

  #request({ pathname, searchParams }: URL): object | undefined {
    const [, id] = /^\/images\/(.+)\/tag$/.exec(pathname) ?? []
    if (id === undefined) return this.#get(pathname)
    this.#tag(id, `${searchParams.get('repo')}:${searchParams.get('tag')}`)
    return {}
  }

  #tag(id: string, name: string): void {
    const { store, clock, credentialId } = this.#cluster
    if (credentialId !== '')
      store.view(tx => requireImageName(tx, principalOf(tx, credentialId, clock.now()), name))
    const image = this.images.get(id)
    if (!image) throw new StatusError('NotFound', `no such image: ${id}`)
    image.taggedAtMs = clock.now()
    this.names.set(shortName(name), id)
  }

  #get(path: string): object | undefined {
    if (path === '/images/json') return []
    const name = decodeURIComponent(/^\/\w+\/(.+)\/json$/.exec(path)?.[1] ?? '')
    if (!isRegistry(path)) return this.#inspect(name)
    const text = this.registry.get(shortName(name))
    return text === undefined ? undefined : { Descriptor: { digest: digestOf(text) } }
  }

  #inspect(name: string): InspectedImage | undefined {
    const image = this.#find(name)
    if (!image) return undefined
    const Id = idOf(image.text)
    return {
      Id,
      RepoTags: [...this.names.keys()].filter(each => this.names.get(each) === Id),
      RepoDigests: [...image.digests],
      RootFS: { Layers: [Id] },
      Metadata: { LastTagTime: new Date(image.taggedAtMs).toISOString() },
    }
  }

  #find(name: string): StoredImage | undefined {
    return this.images.get(this.names.get(shortName(name)) ?? name)
  }
}

const isRegistry = (path: string): boolean => path.startsWith('/distribution/')
