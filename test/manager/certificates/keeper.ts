// Runs the certificate loop against an in-memory store, in virtual time.
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { certificateKeeper } from '../../../manager/certificates/loop.ts'
import {
  createSiteAuthority,
  issueSiteCertificate,
} from '../../../manager/certificates/site-authority.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { type SiteCertificate, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { StallingClock, aService } from '../world.ts'

export const DAY_MS = 86_400_000

export class KeeperBench {
  readonly clock = new StallingClock(Date.now())
  readonly random = seededRandom(3)
  readonly store = createMemoryStore({ clock: this.clock, random: this.random, log: silentLog })

  static async start(t: Test): Promise<KeeperBench> {
    const bench = new KeeperBench()
    const { store, clock, random } = bench
    const cluster = make(v1.Cluster, { id: 'c1', spec: {}, logFormat: LOG_FORMAT })
    await store.update(tx => tx.create('cluster', cluster))
    const deps = { store, clock, random, log: silentLog, registry: new Registry() }
    const loop = certificateKeeper(loopDeps({ ...deps, isReachable: async () => true }))
    loop.start()
    t.teardown(async () => {
      let isStopped = false
      void loop.stop().then(() => (isStopped = true))
      await bench.until(() => isStopped)
    })
    return bench
  }

  /** Sets the routes of the service `web`. */
  route(...routes: InitOf<typeof v1.WebRoute>[]): Promise<void> {
    const service = aService('web', { routes })
    return this.store.update(tx => {
      const stored = tx.get('service', service.id)
      if (stored) tx.update('service', { ...stored, spec: service.spec }, { spec: true })
      else tx.create('service', service)
    })
  }

  certificate(host: string): SiteCertificate | undefined {
    return this.store.view(tx => tx.get('certificate', host))
  }

  /** Advances the clock until `find` returns a value. Keys are generated in real time. */
  async until<T>(find: () => T | false | undefined): Promise<T> {
    for (const deadlineMs = Date.now() + 60_000; Date.now() < deadlineMs;) {
      const found = find()
      if (found) return found
      this.clock.advance(1_000)
      await new Promise(resolve => setTimeout(resolve, 1))
    }
    throw new Error(`timed out: ${String(find)}`)
  }

  /** Waits for a certificate other than `previous`. */
  next(host: string, previous?: SiteCertificate): Promise<SiteCertificate> {
    return this.until(() => {
      const certificate = this.certificate(host)
      return certificate?.fingerprint !== previous?.fingerprint && certificate
    })
  }

  /** Issues a certificate from an unrelated authority. */
  async foreign(host: string): ReturnType<typeof issueSiteCertificate> {
    const context = { nowMs: this.clock.now(), random: this.random }
    return issueSiteCertificate(await createSiteAuthority('other', null, context), host, context)
  }

  /** Returns the actions of a certificate's events. */
  actions(host: string): readonly string[] {
    return this.store.events.filter(({ name }) => name === host).map(({ action }) => action)
  }
}
