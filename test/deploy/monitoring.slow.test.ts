// Goal: alerts fire only when they should, and the rules and dashboard use metrics and labels that
// exist.
// Method: use promtool to evaluate each alert over sample series and to parse every expression.
// Compare metric names with those that Skein declares.
import t, { type Test } from 'tap'
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parse, stringify } from 'yaml'
import { unknownNames } from '../manual/command-lines.ts'
import { ROWS, dashboard } from '../manual/dashboard.ts'
import { metricRows } from '../manual/metrics.ts'
import { builtCommands } from '../support/built-commands.ts'
import { SITUATIONS } from './alert-situations.ts'

const shipped = resolve(import.meta.dirname, '../../deploy/prometheus')
const RULE_FILES = ['recording.yml', 'alerts.yml'].map(name => join(shipped, 'rules', name))

interface Rule {
  readonly alert?: string
  readonly record?: string
  readonly expr: string
  readonly labels?: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
}
const allRules = RULE_FILES.flatMap(file =>
  (
    parse(readFileSync(file, 'utf8')) as { groups: readonly { rules: readonly Rule[] }[] }
  ).groups.flatMap(group => group.rules),
)
const alerts = allRules.filter(rule => rule.alert !== undefined)

const hasPromtool = spawnSync('promtool', ['--version']).status === 0
const options = hasPromtool ? {} : { skip: 'promtool is not installed' }

function promtool(t: Test, ...args: readonly string[]): void {
  const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' })
  t.equal(status, 0, `promtool ${args[0]} ${args[1]}: ${stdout}${stderr}`)
}

t.test('the shipped configuration loads the rules', options, async t => {
  const copy = t.testdir({ credentials: { token: '', 'ca.pem': '' } })
  cpSync(shipped, copy, { recursive: true })
  promtool(t, 'check', 'config', join(copy, 'prometheus.yml'))
})

t.test('every alert fires only in its test scenario', options, async t => {
  const names = alerts.map(({ alert = '' }) => alert).filter(name => name !== 'SkeinWatchdog')
  t.same(Object.keys(SITUATIONS).toSorted(), names.toSorted(), 'each alert has a test scenario')
  const folder = t.testdir()
  const files = names.map(name => {
    const rule = alerts.find(({ alert }) => alert === name)
    const rules = [...allRules.filter(({ record }) => record !== undefined), rule]
    writeFileSync(join(folder, `${name}.rules.yml`), stringify({ groups: [{ name, rules }] }))
    const file = join(folder, `${name}.yml`)
    writeFileSync(file, stringify(testsOf(name, rule?.labels?.['severity'] ?? '')))
    return file
  })
  promtool(t, 'test', 'rules', ...files)
})

/**
 * Builds a promtool test file that checks that the alert fires for `series` but not for `quiet`.
 */
function testsOf(name: string, severity: string): object {
  const situation = SITUATIONS[name]
  if (!situation) throw new Error(`${name} has no test scenario`)
  const { series, at, labels, quiet, every = '15s' } = situation
  const all = { ...labels, alertname: name, alertstate: 'firing', severity }
  const shown = Object.entries(all).map(([key, value]) => `${key}="${value}"`)
  const test = (title: string, given: object, samples: readonly string[]): object => ({
    name: title,
    interval: every,
    input_series: Object.entries(given).map(([metric, values]) => ({ series: metric, values })),
    promql_expr_test: [
      {
        expr: `ALERTS{alertname="${name}", alertstate="firing"}`,
        eval_time: at,
        exp_samples: samples.map(sample => ({ labels: sample, value: 1 })),
      },
    ],
  })
  return {
    rule_files: [`${name}.rules.yml`],
    evaluation_interval: every,
    tests: [
      test('fires', series, [`ALERTS{${shown.join(', ')}}`]),
      test('does not fire', { ...series, ...quiet }, []),
    ],
  }
}

/** The dashboard's query expressions, with values substituted for the dashboard variables. */
const shown = Object.values(ROWS)
  .flat()
  .flatMap(panel => panel.series.map(([expression]) => expression))
  .map(text => text.replaceAll('$__rate_interval', '1m').replaceAll(/\$\w+/g, 'x'))

t.test('every expression of the dashboard is valid', options, async t => {
  const group = {
    name: 'dashboard',
    rules: shown.map((expr, i) => ({ record: `shown:${i}`, expr })),
  }
  const file = join(t.testdir(), 'dashboard.yml')
  writeFileSync(file, stringify({ groups: [group] }))
  promtool(t, 'check', 'rules', file)
})

t.test('the rules and dashboard reference only metrics and labels that exist', async t => {
  const { node, cluster } = await metricRows()
  // These labels are added by service discovery, by Prometheus, or by the rule itself.
  const anywhere = ['cluster', 'node', 'role', 'job', 'le']
  const known = new Map([...node, ...cluster].map(({ name, labels }) => [name, labels]))
  const wrong = [...allRules.map(({ expr }) => expr), ...shown].flatMap(expression => {
    const metrics = [...expression.matchAll(/(?<![\w:])skein_\w+/g)].map(([name]) =>
      name.replace(/_bucket$/, ''),
    )
    const labels = [
      ...[...expression.matchAll(/(?:by|on) \(([^)]*)\)/g)].flatMap(([, list = '']) =>
        list.split(', '),
      ),
      ...[...expression.matchAll(/(\w+)(?:=~|!=|=)"/g)].map(([, label = '']) => label),
    ]
    const theirs = metrics.flatMap(name => known.get(name) ?? [])
    return [
      ...metrics.filter(name => !known.has(name)),
      ...labels.filter(label => metrics.length > 0 && ![...anywhere, ...theirs].includes(label)),
    ].map(fault => `${fault} in ${expression}`)
  })
  t.same(wrong, [])
})

t.test('the command in an alert’s summary exists', async t => {
  const commands = await builtCommands()
  for (const { alert = '', annotations = {} } of alerts) {
    t.ok(annotations['summary'], alert)
    const step = (annotations['next_step'] ?? '').replaceAll(/\{\{[^}]*\}\}/g, 'NAME')
    for (const [, line = ''] of step.matchAll(/(?:^|[;:] )(skein [a-z][^;:]*)/g))
      t.same(unknownNames(line.replace(/ (for|on) .*/, ''), commands), [], `${alert}: ${line}`)
  }
})

t.test('panels of the dashboard do not overlap, and use existing variables', async t => {
  const model = JSON.parse(dashboard()) as {
    panels: readonly { id: number; gridPos: { x: number; y: number; w: number; h: number } }[]
    templating: { list: readonly { name: string }[] }
  }
  const taken = new Set<string>()
  for (const { gridPos } of model.panels)
    for (let x = gridPos.x; x < gridPos.x + gridPos.w; x++)
      for (let y = gridPos.y; y < gridPos.y + gridPos.h; y++) {
        if (x >= 24 || taken.has(`${x}/${y}`))
          t.fail(`a panel overlaps another panel or exceeds the grid at ${x}/${y}`)
        taken.add(`${x}/${y}`)
      }
  t.equal(new Set(model.panels.map(({ id }) => id)).size, model.panels.length)
  const used = [...dashboard().matchAll(/\$\{?([a-z]\w*)/g)].map(([, name = '']) => name)
  const defined = model.templating.list.map(({ name }) => name)
  t.same(
    [...new Set(used)].filter(name => !defined.includes(name)),
    [],
  )
})
