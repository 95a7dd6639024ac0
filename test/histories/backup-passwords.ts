// A simulated cluster whose stack is backed up to a bucket.
import type { Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

export const MINUTE = 60_000
export const KEYS = 'AWS_ACCESS_KEY_ID=test-key\nAWS_SECRET_ACCESS_KEY=test-secret\n'

export interface BackupFile {
  /** The stack's `x-skein.backup`. */
  readonly stack?: object
  /** The `x-skein.backup` of the volume `data`. */
  readonly volume?: object
  readonly volumes?: readonly string[]
  readonly image?: string
}

/** Returns the arguments of the `skein` commands that a remedy says to run. */
export function commandsIn(remedy: string): readonly string[] {
  return [...remedy.matchAll(/(?:run:|&&) skein (.*?)(?=;| &&| \()/g)].map(([, line = '']) =>
    line.replaceAll("'", ''),
  )
}

export async function aBackupCluster(t: Test, repositories: Repositories = new Map()) {
  const cluster = await aCluster(t)
  for (const node of cluster.nodes) node.backups.repositories = repositories
  const addSecret = (name: string, text: string) => {
    const spec = make(v1.SecretSpec, { annotations: { name }, data: Buffer.from(text) })
    return cluster.during(cluster.api.control.createSecret({ spec }))
  }
  await addSecret('keys', KEYS)
  await addSecret('own', `${KEYS}RESTIC_PASSWORD=harbour`)
  await addSecret('old', `${KEYS}RESTIC_PASSWORD=temporary`)
  const problems = async (code: string) => {
    const request = make(v1.ListProblemsRequest, {})
    const listed = await cluster.during(cluster.api.control.listProblems(request))
    return listed.problems.filter(each => each.code === code)
  }
  return {
    cluster,
    repositories,
    addSecret,
    problems,
    /** Runs a command whose arguments contain no spaces. */
    skein: (line: string) => cluster.skein(...line.split(' ')),
    deploy: async ({ stack, volume, volumes = ['data'], image = 'store:1' }: BackupFile) => {
      const own = volume && { 'x-skein': { backup: volume } }
      const file = {
        'x-skein': { backup: stack },
        services: { db: { image, volumes: volumes.map(name => `${name}:/${name}`) } },
        volumes: { ...Object.fromEntries(volumes.map(name => [name, {}])), data: own ?? {} },
        secrets: Object.fromEntries(['keys', 'own', 'old'].map(name => [name, { external: true }])),
      }
      const result = await cluster.deploy({ 'compose.yml': JSON.stringify(file) })
      await cluster.run(MINUTE)
      return result
    },
    /** Gives the destinations with the secret `old` the settings that earlier releases accepted. */
    dropPassword: (text = KEYS) =>
      cluster.store.update(tx => {
        const secret = tx.resolve('secret', 'old')
        const spec = make(v1.SecretSpec, { ...secret.spec, data: Buffer.from(text) })
        tx.update('secret', { ...secret, spec })
      }),
  }
}
