// The users of the Django application in django/. The content of each photo is its name.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'

const UPLOAD_INTERVAL_MS = 300

export interface ShopProduct {
  readonly photo: string
  readonly slug?: string | null
}

/** Every request throws if it fails, and none is repeated. */
export class ShopSite {
  readonly #client: Host
  readonly #url: string
  readonly #flags: readonly string[]

  constructor(client: Host, url: string, flags: readonly string[] = []) {
    this.#client = client
    this.#url = url
    this.#flags = flags
  }

  /** Reaches a route through one node's proxy. */
  static routed(client: Host, domain: string, node: Host): ShopSite {
    const flags = ['--insecure', '--resolve', `${domain}:443:${node.address}`]
    return new ShopSite(client, `https://${domain}`, flags)
  }

  readonly products = async (): Promise<readonly ShopProduct[]> => JSON.parse(await this.#curl('/'))

  async upload(photo: string): Promise<void> {
    await this.#curl('/', '-F', `photo=${photo};filename=${photo}`)
  }

  download(photo: string): Promise<string> {
    return this.#curl(`/uploads/${photo}`)
  }

  async #curl(path: string, ...flags: readonly string[]): Promise<string> {
    const curl = ['curl', '-sSfm', '20', '--noproxy', '*', ...this.#flags, ...flags]
    const { code, stdout, stderr } = await this.#client.exec([...curl, this.#url + path])
    if (code !== 0) throw new Error(`${curl.join(' ')} ${path}: ${stderr}`)
    return stdout
  }
}

export interface UploadReport {
  readonly acknowledged: string[]
  readonly failures: string[]
  slowestMs: number
}

/** One user for each site, who keeps uploading photos. */
export class UploadLoad {
  readonly #sites: readonly ShopSite[]
  readonly #report: UploadReport = { acknowledged: [], failures: [], slowestMs: 0 }
  #users: readonly Promise<void>[] = []
  #isStopped = false

  constructor(sites: readonly ShopSite[]) {
    this.#sites = sites
  }

  async start(): Promise<void> {
    for (const site of this.#sites) await until(site.products, 30_000, () => 'a site is down')
    this.#users = this.#sites.map((site, user) => this.#keepUploading(site, user))
  }

  async stop(): Promise<UploadReport> {
    this.#isStopped = true
    await Promise.all(this.#users)
    return this.#report
  }

  async #keepUploading(site: ShopSite, user: number): Promise<void> {
    const report = this.#report
    for (let count = 1; !this.#isStopped; count++) {
      const [photo, startMs] = [`photo-${user}-${count}`, Date.now()]
      await site.upload(photo).then(
        () => report.acknowledged.push(photo),
        (error: unknown) => report.failures.push(`${new Date().toISOString()} ${String(error)}`),
      )
      report.slowestMs = Math.max(report.slowestMs, Date.now() - startMs)
      await sleep(UPLOAD_INTERVAL_MS)
    }
  }
}
