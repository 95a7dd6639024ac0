// The Django application in django/ as the stack "shop" on one server, for the pages about
// PostgreSQL.
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { type StandInSet, standIns } from '../../lab/stand-ins.ts'
import { type Cluster, until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'
import { ShopSite } from './shop-site.ts'

const PROJECT = '/srv/shop'
const HOME = '/home/reader'

export class DjangoShop {
  /** The reader's terminal, in the project's directory. */
  readonly terminal: Terminal
  readonly site: ShopSite
  /** All that the commands in the terminal have printed. */
  screen = ''
  readonly #cluster: Cluster
  readonly #host: Host

  /** Starts a lab with the application's source, but without a Compose file. */
  static async up(t: Test, lab: string, images: StandInSet): Promise<DjangoShop> {
    const { archive } = await standIns(line => t.comment(line), images)
    return new DjangoShop(await clusterFor(t, lab, { hosts: 1, archive }))
  }

  private constructor(cluster: Cluster) {
    const host = cluster.lab.host('h1')
    this.#cluster = cluster
    this.#host = host
    host.disk.mkdir(HOME)
    host.disk.copy(join(import.meta.dirname, 'django'), PROJECT)
    this.write('.env', 'DB_PASSWORD=live\nSECRET_KEY=a\n')
    this.write('.dockerignore', '.env\n*.yml\n')
    this.site = ShopSite.routed(cluster.lab.client, 'shop.internal', host)
    const path = `${dirname(cluster.command()[0] ?? '')}:$PATH`
    this.terminal = new Terminal(async script => {
      const result = await host.exec(['bash', '-c', script], { timeoutMs: 300_000 })
      this.screen += result.stdout
      return result
    }, `cd ${PROJECT}; export NODE_OPTIONS= HOME=${HOME} PATH=${path}`)
  }

  read(file: string): string {
    return this.#host.disk.read(join(PROJECT, file))
  }

  write(file: string, text: string): void {
    this.#host.disk.write(join(PROJECT, file), text)
  }

  /** Types a command, and returns its output. @throws if it fails */
  async run(command: string): Promise<string> {
    const { code, output } = await this.terminal.type(command)
    if (code !== 0) throw new Error(`${command}: exit ${code}\n${output}`)
    return output.trimEnd()
  }

  /** Runs SQL in a service's database, and returns the rows. @throws if it fails */
  async sql(text: string, service = 'shop_db'): Promise<string[]> {
    const psql = ['psql', '-U', 'shop', '-qAtc', text]
    const { code, stdout, stderr } = await this.#host.exec(
      this.#cluster.command('exec', service, ...psql),
    )
    if (code !== 0) throw new Error(`${text}: ${stderr}`)
    return stdout.split('\n').filter(Boolean)
  }

  /** Waits until the site serves, and returns the names of the uploaded photos. */
  async photos(): Promise<string[]> {
    await until(this.site.products, 30_000, () => this.run('skein status || true'))
    return (await this.site.products()).map(({ photo }) => photo)
  }
}
