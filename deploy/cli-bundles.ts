// Builds the bundles of cli/main.ts. A command's start costs in proportion to the size of its
// bundle, so each frequent command has one without the other commands and their codecs.
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type BuildOptions, type Plugin, build } from 'esbuild'
import { FREQUENT_COMMANDS, bundleName } from '../cli/frequent.ts'
import type { MethodInfo } from '../proto/grpc.ts'
import { v1 } from '../proto/index.ts'

const ROOT = resolve(import.meta.dirname, '..')
const MESSAGES = join(ROOT, 'proto', 'gen', 'messages.js')
/** The gRPC services that cli/connection.ts calls. */
const CLIENT_SERVICES = ['Access', 'Control', 'Local', 'Logs'] as const
/** The methods that have another name in its `Api`. */
const API_NAMES: Readonly<Record<string, string>> = {
  readAccessLog: 'accessLog',
  subscribe: 'logs',
}

export async function buildCliBundles(options: BuildOptions): Promise<void> {
  await Promise.all([
    buildScript({ ...options, entryNames: bundleName() }),
    ...Object.entries(FREQUENT_COMMANDS).map(([command, file]) =>
      buildFrequent({ ...options, entryNames: bundleName(command) }, file),
    ),
  ])
}

async function buildFrequent(options: BuildOptions, file: string): Promise<void> {
  // Calls are properties of one object, so a bundler cannot tell which are unused. A first pass
  // without any codec finds the properties that the remaining code reads.
  const { outputFiles } = await build({
    ...options,
    write: false,
    plugins: [onlyCommand(file), onlyMessages('')],
  })
  const code = outputFiles.map(({ text }) => text).join('\n')
  await buildScript({ ...options, plugins: [onlyCommand(file), onlyMessages(code)] })
}

/** Writes a bundle in the form that cli/code-cache.ts loads. */
async function buildScript(options: BuildOptions): Promise<void> {
  await build(options)
  const path = join(options.outdir ?? '', `${options.entryNames}.js`)
  // Decoding and wrapping the source would otherwise cost every command several copies of it.
  // esbuild leaves characters other than ASCII only in regular expressions.
  const escaped = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
  const source = readFileSync(path, 'utf8').replace(/[\x80-\uffff]/g, escaped)
  writeFileSync(path, `(function (module, require, __filename) {${source}\n})\n`)
}

/** Replaces the modules that cli/main.ts and the command tree load for other command lines. */
function onlyCommand(file: string): Plugin {
  const filter = /\/commands\/|\/(git-deploy\/run|completion\/candidates|ssh\/dial-stdio)\.ts$/
  return {
    name: 'only-command',
    setup(bundler) {
      bundler.onResolve({ filter }, ({ kind, path, importer }) => {
        const isOfTree = importer.startsWith(join(ROOT, 'cli', 'tree'))
        const isNeeded = path.includes(isOfTree ? `/commands/${file}` : '/commands/')
        if (kind !== 'dynamic-import' || isNeeded) return undefined
        return { path: 'command', namespace: 'left-out' }
      })
      bundler.onLoad({ filter: /^/, namespace: 'left-out' }, () => ({
        contents: `throw new Error('this bundle contains only cli/commands/${file}')`,
      }))
    },
  }
}

/** Reduces `v1` to what `code` refers to. */
function onlyMessages(code: string): Plugin {
  return {
    name: 'only-messages',
    setup(bundler) {
      bundler.onResolve({ filter: /\/gen\/messages\.js$/ }, ({ namespace }) =>
        namespace === 'file' ? { path: 'messages', namespace: 'subset' } : { path: MESSAGES },
      )
      bundler.onLoad({ filter: /^/, namespace: 'subset' }, () => ({
        contents: code === '' ? 'export let skein, READ_METHODS' : subsetCode(code),
      }))
    },
  }
}

/**
 * Returns a module like gen/messages.js. It has the members that `code` names as `v1.Task`, and the
 * methods that it names as a property. For a method, a client needs only the encoder of the request
 * and the decoder of the response.
 */
function subsetCode(code: string): string {
  const namesAfter = (pattern: RegExp): ReadonlySet<string | undefined> =>
    new Set(code.matchAll(pattern).map(([, name]) => name))
  const [members, keys] = [namesAfter(/\bv1\d*\.(\w+)/g), namesAfter(/\.(\w+)/g)]
  const [requests, responses] = [new Set<string>(), new Set<string>()]
  const entries = new Map<string, string>()
  for (const name of CLIENT_SERVICES) {
    const all = Object.entries<MethodInfo>(v1[name].prototype as never)
    const methods = all.filter(([key]) => keys.has(API_NAMES[key] ?? key))
    for (const [, { requestType }] of methods) requests.add(requestType)
    for (const [, { responseType }] of methods) responses.add(responseType)
    entries.set(name, JSON.stringify({ prototype: Object.fromEntries(methods) }))
  }
  for (const name of requests.union(responses)) {
    const write = requests.has(name) ? `write: all.write${name},` : ''
    const read = responses.has(name) ? `read: all.read${name}` : ''
    entries.set(name, `{ name: '${name}', nested: {}, ${write} ${read} }`)
  }
  for (const name of Object.keys(v1))
    if (members.has(name) && !CLIENT_SERVICES.some(each => each === name))
      entries.set(name, `all.${name}`)
  return `import * as all from './gen/messages.js'
export const READ_METHODS = all.READ_METHODS
export const skein = { v1: { ${[...entries].map(entry => entry.join(': ')).join(', ')} } }`
}
