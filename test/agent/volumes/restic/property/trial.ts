import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import { make } from '../../../../../proto/codec.ts'
import { MountType, type VolumeBackup, v1 } from '../../../../../proto/index.ts'
import { type Random, randomBelow, newId, seededRandom } from '../../../../../runtime/random.ts'
import { SECOND, World, aService, aTaskSpec } from '../../../../manager/world.ts'
import { Fixture } from '../fixture.ts'
import { churn, mappedWriter } from '../mapped.ts'
import { AgentProcess } from './agent-process.ts'
import type { Step } from './messages.ts'
import { type Manifest, RandomTree, manifestOf } from './tree.ts'

const KEEP = 2
const ROUND_LIMIT_MS = 300_000
/**
 * The restic commands at which a process may be killed. They either modify the repository or run
 * between two modifications.
 */
const KILL_POINTS = ['backup', 'backup', 'check', 'tag', 'forget']

export type Mode = 'live' | 'pause' | 'stop'
export type Victim = 'nothing' | 'restic' | 'agent' | 'leader'

/**
 * Runs backups of one changing volume. Methods throw an AssertionError if a backup is incorrect.
 */
export class Trial {
  readonly counts = { compared: 0, failed: 0, kills: 0 }
  readonly #world = new World()
  readonly #fixture: Fixture
  readonly #data: string
  readonly #random: Random
  readonly #tree: RandomTree
  /**
   * The volume's contents at the time restic created each snapshot, keyed by a prefix of the
   * snapshot's original ID.
   */
  readonly #captures = new Map<string, { manifest: Manifest; isStill: boolean }>()
  readonly #compared = new Set<string>()
  #capture = { manifest: {} as Manifest, isStill: false }
  #root = ''
  #agent: AgentProcess | undefined
  #kill: { tool: string; delayMs: number; atMs?: number } | undefined

  constructor(t: Test, seed: number) {
    this.#fixture = new Fixture(t)
    this.#data = join(this.#fixture.root, 'volumes/db-data/_data')
    mkdirSync(this.#data, { recursive: true })
    this.#random = seededRandom(seed)
    this.#tree = new RandomTree(this.#data, this.#random, mappedWriter(t))
    churn(t, [this.#data, join(this.#data, 'dir-0')])
    t.teardown(async () => {
      await this.#world.stop()
      await this.#agent?.kill()
    })
  }

  async start(): Promise<void> {
    const world = this.#world
    await world.start(['n1'])
    const mounts = [{ type: MountType.VOLUME, source: 'db-data', target: '/data' }]
    const task = aTaskSpec({ container: { image: 'db:1', mounts } })
    const { id } = await world.create(aService('db', { task }))
    await world.until(() => world.running(id).length === 1, 2 * SECOND)
    await this.#startAgent()
  }

  /**
   * Changes some files, runs one backup during which the `victim` process is killed, and checks the
   * repository.
   */
  async round(mode: Mode, victim: Victim): Promise<void> {
    for (let count = randomBelow(this.#random, 8); count > 0; count--) await this.#tree.change()
    await this.#tree.overwrite()
    const tool = KILL_POINTS[randomBelow(this.#random, KILL_POINTS.length)] ?? ''
    this.#kill =
      victim === 'nothing' ? undefined : { tool, delayMs: randomBelow(this.#random, 400) }
    const previous = this.#stored().snapshot
    await this.#request(mode)
    await this.#untilEnded(victim)
    const { error, snapshot } = this.#stored()
    if (error !== '') {
      assert.equal(victim, 'restic', `the backup failed: ${error}`)
      assert.match(error, /restic was killed/)
      this.counts.failed += 1
    } else assert.notEqual(snapshot, previous)
    if (snapshot !== '' || error === '') await this.#check(mode, snapshot, error === '')
  }

  /**
   * Compares every listed backup, whether or not it was reported, with the files as they were at
   * backup time.
   */
  async #check(mode: Mode, recorded: string, isSuccess: boolean): Promise<void> {
    const listed = await this.#fixture.restic().list()
    assert.ok(
      listed.some(({ id }) => id === recorded),
      'the recorded backup is listed',
    )
    for (const { id, original = id } of listed.filter(({ id }) => !this.#compared.has(id))) {
      const capture = this.#captures.get(original.slice(0, 8))
      const restored = await this.#fixture.restored(id)
      assert.deepEqual(manifestOf(restored), capture?.manifest, 'the restore differs')
      if (id === recorded) assert.equal(capture?.isStill, mode !== 'live')
      rmSync(restored, { recursive: true })
      this.#compared.add(id)
      this.counts.compared += 1
    }
    if (!isSuccess) return
    assert.equal(this.#stored().knownRepositories.length, 1, 'the repository is recorded')
    // One extra backup is retained if the store still records an older backup.
    assert.ok(listed.length <= KEEP + 1, 'old backups are removed')
    const files = readdirSync(join(this.#fixture.repository, 'snapshots'))
    assert.equal(
      files.filter(name => name.length === 64).length,
      listed.length,
      'no unverified snapshots remain',
    )
  }

  async #request(mode: Mode): Promise<void> {
    const { store, clock, random } = this.#world
    const settings = { repository: this.#fixture.repository, keep: KEEP }
    const run = { runId: newId(random), askedAtMs: clock.now() }
    const backup = { ...this.#stored(), ...settings, ...run }
    await store.update(tx => {
      for (const volume of tx.list('volume'))
        tx.update('volume', {
          ...volume,
          backup: { ...backup, pause: mode === 'pause', stop: mode === 'stop' },
        })
    })
  }

  /**
   * Waits for the backup to finish. The leader's clock runs slower than real time while the agent
   * is working.
   */
  async #untilEnded(victim: Victim): Promise<void> {
    const endMs = Date.now() + ROUND_LIMIT_MS
    while (this.#stored().runId !== '') {
      assert.ok(Date.now() < endMs, 'the backup ends')
      const isBusy = this.#agent?.isBusy === true
      await this.#world.run(isBusy ? 10 : 200)
      if (isBusy) await delay(25)
      if (Date.now() < (this.#kill?.atMs ?? Infinity)) continue
      if (!(await this.#killNow(victim))) continue
      this.#kill = undefined
      this.counts.kills += 1
    }
  }

  async #killNow(victim: Victim): Promise<boolean> {
    const world = this.#world
    if (victim === 'restic') return this.#agent?.killTool() === true
    if (victim === 'agent') {
      world.agent('n1').cut()
      await this.#agent?.kill()
      await this.#startAgent()
    } else {
      await world.stop()
      for (const loop of world.parts.loops) loop.start()
    }
    world.agent('n1').connect()
    return true
  }

  async #startAgent(): Promise<void> {
    this.#agent = new AgentProcess(this.#world, this.#fixture.root, {
      onStep: step => this.#onStep(step),
      onRead: snapshot => this.#captures.set(snapshot, this.#capture),
    })
    await this.#agent.ready
  }

  /**
   * Only temporary files change while restic is reading, so the expected content of each snapshot
   * is unambiguous.
   */
  async #onStep({ tool, isStill }: Step): Promise<void> {
    if (!isStill && tool !== 'backup') await this.#tree.change()
    if (!isStill) await this.#tree.overwrite()
    // The root directory's mode is read only once, even if a stale lock causes restic to be
    // restarted.
    if (tool === 'describe') this.#root = manifestOf(this.#data)['.'] ?? ''
    if (tool === 'backup')
      this.#capture = { manifest: { ...manifestOf(this.#data), '.': this.#root }, isStill }
    if (this.#kill?.tool === tool) this.#kill.atMs ??= Date.now() + this.#kill.delayMs
  }

  #stored(): VolumeBackup {
    return this.#world.store.view(tx => tx.list('volume')[0]?.backup) ?? make(v1.VolumeBackup, {})
  }
}
