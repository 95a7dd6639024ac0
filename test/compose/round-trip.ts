// Deploys a compose project on an in-memory manager, exports it through the console API, redeploys
// the exported file as the same user, and reports any changes.
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { consoleSite } from '../../daemon/api/console/site.ts'
import type { ReadTx } from '../../manager/state/store/types.ts'
import { make } from '../../proto/codec.ts'
import { type CallsOf, callsOf } from '../../proto/handlers.ts'
import { type DeployStackResponse, StackChange, v1 } from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { equal } from '../../runtime/equal.ts'
import { silentLog } from '../../runtime/log.ts'
import { locate } from '../../services/compose/request/locate.ts'
import { deployRequest } from '../../services/compose/request/request.ts'
import type { ComposeOptions, Stack } from '../../services/compose/stack.ts'
import { startHttpsApi, ROOT } from '../daemon/api/https/fixture.ts'
import { documents } from '../support/documents.ts'
import { leakedValues } from './leaked-values.ts'

export const ROLES = ['admin', 'deployer'] as const
/** The `shop` role may only view and deploy the stack named `shop`. */
export type RoleName = (typeof ROLES)[number] | 'shop'

const KINDS = ['stack', 'service', 'network', 'secret', 'config', 'volume', 'revision'] as const

export type StackConsole = Awaited<ReturnType<typeof stackConsole>>

/** Starts a manager and its console, and creates a token for each role. */
export async function stackConsole(t: Pick<Test, 'teardown'>) {
  const { store, control, ask, call, roleOf, tokenOf } = await startHttpsApi(
    t as Test,
    undefined,
    calls => {
      const site = consoleSite({
        documents,
        calls,
        registry: new Registry(),
        clock: systemClock,
        log: silentLog,
      })
      t.teardown(() => site.close())
      return site
    },
  )
  await roleOf('shop', ['view', 'deploy'], ['shop'])
  const tokens = {
    admin: await tokenOf('a', 'admin'),
    deployer: await tokenOf('d', 'deployer'),
    shop: await tokenOf('s', 'shop'),
  }

  async function request<T>(role: RoleName, line: string, body?: unknown): Promise<T> {
    const { status, text } = await ask(line, { token: tokens[role], body })
    if (status !== 200) throw new Error(`${line}: ${status} ${text}`)
    return JSON.parse(text) as T
  }

  async function createExternals({ networks, secrets, configs, volumes }: Stack): Promise<void> {
    const external = (all: Stack['volumes' | 'networks' | 'secrets' | 'configs']) =>
      [...new Set([...all.values()].flatMap(each => (each.external ? each.name : [])))].map(
        name => ({ annotations: { name } }),
      )
    const data = Buffer.from('external')
    for (const spec of external(networks))
      await control.createNetwork(make(v1.CreateNetworkRequest, { spec }), ROOT)
    for (const spec of external(secrets))
      await control.createSecret(make(v1.CreateSecretRequest, { spec: { ...spec, data } }), ROOT)
    for (const spec of external(configs))
      await control.createConfig(make(v1.CreateConfigRequest, { spec: { ...spec, data } }), ROOT)
    await store.update(tx => {
      for (const spec of external(volumes))
        tx.create('volume', make(v1.Volume, { id: spec.annotations.name, spec }))
    })
  }

  return {
    store,
    control,
    createExternals,
    /**
     * Deploys the files in the same way as `skein deploy` run by an admin on a remote machine, but
     * without building images.
     */
    async deployFiles(read: Stack, files: ComposeOptions): Promise<void> {
      const { stack, locations } = await locate(read, {
        files,
        nodeId: async () => '',
        locatePaths: paths => call(tokens.admin, 'Control', 'locatePaths', paths) as never,
      })
      const deploy = deployRequest(stack, { prune: false, dryRun: false, locations })
      await call(tokens.admin, 'Control', 'deployStack', deploy)
    },
    /** The control API, with a role's permissions. */
    controlAs: (role: RoleName): CallsOf<'Control'> =>
      callsOf(
        'Control',
        ({ key }) =>
          body =>
            call(tokens[role], 'Control', key, body as object),
      ),
    exportAs: async (role: RoleName, stack: string): Promise<string> =>
      (await request<{ text: string }>(role, `GET /api/stack/${stack}`)).text,
    deployAs: (role: RoleName, text: string, dryRun = false): Promise<DeployStackResponse> =>
      request(role, 'POST /api/stack', { text, dryRun, prune: true }),
  }
}

/**
 * @returns one line for each leaked value, each plan step other than KEEP, and each stored value
 * that changed
 */
export async function roundTrip(
  { store, exportAs, deployAs }: StackConsole,
  role: RoleName,
  stack: string,
): Promise<readonly string[]> {
  const before = store.view(storedObjects)
  const text = await exportAs(role, stack)
  const { steps } = await deployAs(role, text)
  return [
    ...(role === 'admin' ? [] : store.view(tx => leakedValues(tx, text))),
    ...steps
      .filter(({ change }) => change !== StackChange.KEEP)
      .map(({ kind, name, change }) => `${kind} ${name}: ${StackChange[change]}`),
    ...changedValues(before, store.view(storedObjects)),
  ]
}

/** The stored objects by kind and name. */
export function storedObjects(tx: ReadTx): Readonly<Record<string, unknown>> {
  const objects = KINDS.flatMap(kind =>
    tx.list(kind).map(object => [
      `${kind} ${object.spec?.annotations?.name ?? object.id}`,
      // The deployed text becomes the stored compose file.
      'sourceId' in object ? { ...object, sourceId: '', meta: object.meta?.specVersion } : object,
    ]),
  )
  // Compare only which users and projects each path is assigned to. The rest may change, because
  // every deploy queries the nodes for host paths again.
  const paths = tx
    .list('path')
    .flatMap(({ id, copies }) =>
      copies
        .filter(({ users, projectPaths }) => users.length + projectPaths.length > 0)
        .map(({ nodeId, users, projectPaths }) => [
          `path ${id} on ${nodeId}`,
          { users, projectPaths },
        ]),
    )
  return Object.fromEntries([...objects, ...paths])
}

/** Returns one line for each value that differs, including the value's path. */
export function changedValues(before: unknown, after: unknown, path = ''): readonly string[] {
  if (equal(before, after)) return []
  if (!isContainer(before) || !isContainer(after))
    return [`${path}: ${shown(before)} -> ${shown(after)}`]
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap(key =>
    changedValues(before[key], after[key], path === '' ? key : `${path}.${key}`),
  )
}

function isContainer(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !(value instanceof Uint8Array)
}

function shown(value: unknown): string {
  return String(JSON.stringify(value)).slice(0, 100)
}
