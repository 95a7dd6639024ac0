// Goal: every metric is listed in docs/reference/metrics.md and follows the rules in
// docs/contributing/add-a-metric.md.
// Method: compare the daemon's registries with the metric names in the source.
import t from 'tap'
import { readFileSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { LEADER_METRICS } from '../../manager/metrics/instruments.ts'
import { metricRows, type MetricRow } from '../manual/metrics.ts'

const root = resolve(import.meta.dirname, '../..')

/** Returns the content of each source file that may declare metrics, indexed by path. */
function sources(): Map<string, string> {
  const files = ['agent', 'manager', 'daemon', 'services', 'runtime', 'proto'].flatMap(room =>
    readdirSync(join(root, room), { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.ts') && !file.startsWith('gen/'))
      .map(file => join(room, file)),
  )
  return new Map(files.map(file => [file, readFileSync(join(root, file), 'utf8')]))
}

t.test('every metric in the source is documented', async t => {
  const { node, cluster } = await metricRows()
  const declared = new Set([...node, ...cluster].map(({ name }) => name))
  const missing = [...sources()].flatMap(([file, text]) =>
    [...text.matchAll(/'((?:skein|grpc_server)_[a-z0-9_]+)'/g)]
      .map(([, name = '']) => name)
      .filter(name => !declared.has(name))
      .map(name => `${file}: ${name}`),
  )
  t.same(missing, [], 'add its registry to test/manual/metrics.ts')
})

t.test('every leader metric is recorded somewhere', async t => {
  const texts = [...sources()].filter(([file]) => file !== join('manager', 'metrics.ts'))
  const unused = Object.keys(LEADER_METRICS).filter(
    name => !texts.some(([, text]) => new RegExp(`'${name}'|\\b${name}: `).test(text)),
  )
  t.same(unused, [])
})

t.test('metric names, units and help strings follow the conventions', async t => {
  const { node, cluster } = await metricRows()
  const rows = [...node, ...cluster]
  t.equal(new Set(rows.map(({ name }) => name)).size, rows.length, 'names are unique')
  const faults = rows.flatMap(row => faultsOf(row).map(fault => `${row.name}: ${fault}`))
  t.same(faults, [])
})

function faultsOf({ name, type, labels, help }: MetricRow): string[] {
  const faults: [boolean, string][] = [
    [!/^(skein|grpc_server)_[a-z0-9_]+$/.test(name), 'not skein_<part>_<what>_<unit>'],
    [(type === 'counter') !== name.endsWith('_total'), `a ${type}: only counters end in _total`],
    [/_(ms|millis|minutes|hours|kb|mb|percent)(_|$)/.test(name), 'not a base unit'],
    [!/^\S.*[^.\s]$/.test(help), `no help, or a full stop at its end: "${help}"`],
    [labels.some(label => !/^[a-z][a-z0-9_]*$/.test(label)), `labels ${labels.join()}`],
    [
      labels.some(label => ['le', 'job', 'instance'].includes(label)),
      'uses a label that Prometheus reserves',
    ],
  ]
  return faults.flatMap(([isFault, text]) => (isFault ? [text] : []))
}
