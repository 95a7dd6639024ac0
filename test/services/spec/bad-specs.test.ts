// Goal: each kind of invalid service spec produces exactly one error, which gives the object, field
// and reason.
// Method: check a table of more than a hundred invalid specs, then specs with random values in any
// field.
import t from 'tap'
import * as fc from 'fast-check'
import { createBody } from '../../../agent/executor/docker/convert.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, type ServiceSpec, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { validateService } from '../../../services/spec/validate.ts'
import { aTask } from '../../agent/builders.ts'
import { BAD_SPECS, web } from '../../support/bad-specs.ts'

const NONE = { attachments: [], dns: [], resolvConf: undefined }

t.test('rejects more than a hundred invalid specs and reports the field', async t => {
  t.ok(BAD_SPECS.length > 100, `${BAD_SPECS.length} kinds`)
  t.equal(new Set(BAD_SPECS.map(([spec]) => JSON.stringify(spec))).size, BAD_SPECS.length)
  t.doesNotThrow(() => validateService(web()), 'the base spec is valid')
  for (const [spec, wanted] of BAD_SPECS) {
    try {
      validateService(spec)
      t.fail(`expected an error: ${wanted}`)
    } catch (error) {
      const { code, message } = error as StatusError
      const head = `service web: ${wanted}`
      if (code !== 'InvalidArgument' || !message.startsWith(head) || message.includes('\n'))
        t.equal(`${code} ${message}`, `InvalidArgument ${head}…`)
    }
  }
})

/** A service that uses every part of the spec, so that every part can be corrupted. */
const RICH = web(
  {
    env: ['A=1', 'B={{.Task.Slot}}'],
    hostname: '{{.Service.Name}}',
    labels: { a: 'b' },
    command: ['sh'],
    args: ['x'],
    mounts: [
      { type: MountType.VOLUME, source: 'd-{{.Task.Slot}}', target: '/d' },
      { source: '/a', target: '/b' },
      { type: MountType.TMPFS, target: '/t' },
    ],
    secrets: [{ secretName: 'pw' }],
    configs: [{ configName: 'conf' }],
    hosts: ['db:10.0.0.1'],
    dns: { nameservers: ['9.9.9.9'], search: ['lan'], options: ['ndots:1'] },
    capAdd: ['NET_ADMIN'],
    sysctls: { 'net.core.somaxconn': '1' },
    ulimits: [{ name: 'core', soft: 0, hard: 1 }],
    devices: [{ pathOnHost: '/dev/fuse' }],
    deviceRequests: [{ count: 1, capabilities: ['gpu'] }],
    healthcheck: { test: ['CMD', 'true'], intervalMs: 1 },
    securityOptions: ['no-new-privileges'],
    pull: { policy: 'always' },
    groups: ['audio'],
  },
  {
    resources: {
      limits: { nanoCpus: 1e9, memoryBytes: 2 ** 24 },
      reservations: { nanoCpus: 1e8, memoryBytes: 2 ** 23, generic: [{ kind: 'gpu', count: 1 }] },
      swapBytes: 0,
      swappiness: 5,
    },
    placement: {
      constraints: ['node.role==worker'],
      preferences: [{ spread: 'node.labels.zone' }],
      platforms: [{ os: 'linux', architecture: 'amd64' }],
    },
    networks: [{ target: 'n', aliases: ['x'], addresses: ['10.0.0.1'] }],
    logDriver: { name: 'local', options: { a: 'b' } },
  },
  { endpoint: { ports: [{ target: 80, published: 8080 }] } },
)

/** Returns the path of every field in an object, recursively. */
function places(value: unknown, path: readonly string[] = []): readonly (readonly string[])[] {
  if (typeof value !== 'object' || value === null) return [path]
  const inner = Object.entries(value).flatMap(([key, part]) => places(part, [...path, key]))
  return path.length === 0 ? inner : [path, ...inner]
}

function spoilt(spec: object, path: readonly string[], make: (before: unknown) => unknown): object {
  const copy = structuredClone(spec)
  let at = copy as Record<string, unknown>
  for (const key of path.slice(0, -1)) at = at[key] as Record<string, unknown>
  const last = path.at(-1) ?? ''
  if (!Object.hasOwn(at, last)) throw new Error('an earlier change removed this field')
  const after = make(at[last])
  // In protobuf, a message field may be absent, but a list element may not.
  if (after !== null || !/^\d+$/.test(last)) at[last] = after
  return copy
}

const anyText = fc.oneof(
  fc.string({ maxLength: 30 }),
  fc.string({ unit: 'binary', maxLength: 20 }),
  fc.constantFrom(
    '',
    ' ',
    '/',
    '..',
    '{{',
    '{{.Task.Slot}}',
    '{{.X}}',
    '\0',
    '\n',
    '\u001b[31m',
    '-1',
  ),
  fc.constantFrom('x'.repeat(5_000), 'a=b', '=', 'a:b:c', '__proto__', 'constructor'),
)
const anyNumber = fc.oneof(
  fc.integer(),
  fc.constantFrom(0, -1, 1, 2 ** 31, 2 ** 53 - 1, -(2 ** 53), 65_536),
)

/**
 * Generates a different value of the same type, limited to values that the protobuf decoder could
 * produce.
 */
const another = fc
  .record({ text: anyText, number: anyNumber, twice: fc.boolean() })
  .map(({ text, number, twice }) => (before: unknown): unknown => {
    if (typeof before === 'string') return text
    if (typeof before === 'number') return number
    if (typeof before === 'boolean') return !before
    if (Array.isArray(before)) return twice ? [...before, ...before] : []
    if (before === null || before === undefined) return before
    // A nested message may be omitted, and a map accepts any key.
    const isMap = Object.values(before).every(value => typeof value === 'string')
    return isMap ? { ...before, [text]: text } : twice ? null : before
  })

t.test(
  'a corrupted spec is either valid or yields clear one-line errors, and never crashes',
  async t => {
    // Skip `mode`, because it is derived from the protobuf oneof.
    const all = places(RICH).filter(([first]) => first !== 'mode' && first !== 'replicated')
    t.ok(all.length > 150, `${all.length} fields`)
    t.doesNotThrow(() => validateService(RICH))
    let refused = 0
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.constantFrom(...all), another), { minLength: 1, maxLength: 3 }),
        changes => {
          let spec: object = RICH
          for (const [path, value] of changes) {
            try {
              spec = spoilt(spec, path, value)
            } catch {
              // A previous mutation in this loop already removed the field.
            }
          }
          try {
            validateService(spec as ServiceSpec)
          } catch (error) {
            refused++
            if (!(error instanceof StatusError)) throw error
            const { code, message } = error
            const isClear = (line: string): boolean =>
              line.length < 1_000 &&
              // oxlint-disable-next-line no-control-regex
              /^(?:service|networks?|secrets?|configs?)[^\u0000-\u001f]{5,}$/.test(line)
            return code === 'InvalidArgument' && message.split('\n').every(isClear)
          }
          // Every valid spec must convert to an engine create request.
          const task = aTask({ spec: (spec as ServiceSpec).task })
          try {
            const expanded = { ...task, spec: expandTask(task, make(v1.Node, { id: 'n1' })) }
            createBody(expanded, {
              clusterId: 'c',
              networking: NONE,
              files: [],
              apiVersion: '1.51',
            })
          } catch (error) {
            // A template may reference a value that the task does not have.
            return error instanceof StatusError
          }
          return true
        },
      ),
      { numRuns: 3_000 },
    )
    t.ok(refused > 500, `${refused} of 3000 were rejected`)
  },
)
