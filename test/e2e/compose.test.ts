// Goal: Docker Compose and Skein interpret every key of a project in the same way.
// Method: both tools parse files modelled on published projects, a file that uses every key, and
// generated projects.
import { join } from 'node:path'
import t from 'tap'
import { differences, isFailure } from '../compose/differences.ts'
import { reduced } from '../compose/reduce.ts'
import { compareSeed } from '../compose/seeds.ts'
import { composeProgram } from '../lab/engine-build.ts'
import { schemaKeys, unknownKeys } from '../compose/schema.ts'

const program = await composeProgram(line => t.comment(line))
const env = { HOME: '/home/user' }
const SEEDS = 60
const SAME = { verdict: 'same', lines: [] }

const FILES: Readonly<Record<string, string>> = {
  'variables.yml': `
services:
  web:
    image: "shop:\${TAG:-1}"
    hostname: "\${COMPOSE_PROJECT_NAME}-web"
    env_file: [web.env]
    environment: [PLAIN, "LIST=a=b", "DOLLAR=$$HOME", "NESTED=\${NONE:-\${TAG}}"]
    ports: ["\${PORT}:80", "127.0.0.1:9000-9002:9000-9002/udp", "0.0.0.0:81:81", "[::]:81:81"]`,
  'anchors.yml': `
x-common: &common
  image: worker
  environment: &env { MODE: 'on', WORKERS: 010, RATIO: 1.10, BIG: 1234567.0 }
  volumes: ["data:/data", "./conf:/etc/worker:ro,z"]
services:
  one: { <<: *common, command: run --name "first one" }
  two:
    <<: *common
    environment: { <<: *env, MODE: 'off' }
    entrypoint: ["/bin/sh", "-c"]
    command: |
      echo $$MODE
volumes: { data: }`,
  'checks.yml': `
services:
  db:
    image: db
    user: "\${ID:-999}:0"
    healthcheck: { test: "ready -U $\${USER} || exit 1", interval: 1m30s, timeout: 5s, retries: 5 }
    labels:
      - "router.rule=Host(\`db.example\`) && PathPrefix(\`/\`)"
      - empty=
    tmpfs: [/run, "/tmp:size=64m"]
  cache: { image: cache, healthcheck: { disable: true }, extra_hosts: ["up=10.0.0.1", "six:[::1]"] }`,
  'merged.yml': `
x-base: &base { image: base, restart: "\${NONE:-}" }
services:
  web:
    !!merge <<: *base
    env_file: web.env
    environment: { LIMIT: 1e3, QUOTED: }
    volumes: ["/srv/web/:/srv/web/", "data:/data/"]
volumes: { data: }`,
  'parts.yml': `
include:
  - path: [one.yaml, two.yaml]
    env_file: [web.env]
services:
  main: { image: main }`,
  'one.yaml': 'services: { part: { image: part, environment: [A=1, B=$SPACED] } }',
  'two.yaml': 'services: { part: { environment: { A: 2 }, labels: [a=$QUOTED] } }',
  '.env': 'TAG=2 # the latest\nexport PORT="8080"\n',
  'web.env': 'QUOTED=\'a $b\' # c\nSPACED = x\nMANY="a\\nb"\n',
}

// The title becomes the directory name and thus the stack name, which is limited to 63 characters.
t.test('agrees on realistic files', async t => {
  const dir = t.testdir(FILES)
  for (const name of Object.keys(FILES).filter(each => each.endsWith('.yml')))
    t.same(await differences(program, { files: [join(dir, name)], env }), SAME, name)
})

t.test('Skein and Compose agree on the file that uses every key', async t => {
  const files = [join(import.meta.dirname, '../compose/every-key/compose.yaml')]
  t.same(await differences(program, { files, env }), SAME)
})

t.test("Skein knows every key in Compose's schema", async t => {
  const keys = schemaKeys(program)
  t.ok(keys.includes('services.NAME.pre_start[].image'), `${keys.length} keys`)
  t.strictSame(unknownKeys(keys), [], 'add these to services/compose/keys.ts')
  t.strictSame(unknownKeys(['services.NAME.new', 'services.NAME.user.new']).length, 2)
})

t.test('Skein and Compose agree on generated projects', async t => {
  // A failure reports its seed. To minimize the project, run `npm run compare -- --seeds 1 --from
  // SEED`.
  const options = { root: t.testdir(), reduce: false }
  let same = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const comparison = await compareSeed(program, seed, options)
    t.notOk(isFailure(comparison), `seed ${seed}`, { lines: comparison.lines })
    if (comparison.verdict === 'same') same++
  }
  t.ok(same >= SEEDS * 0.85, `both tools accept ${same} of ${SEEDS} projects`)
})

t.test('minimizes a failing project to the lines that cause the failure', async t => {
  const texts = new Map([
    ['a.yaml', 'name: x\nweb:\n  ports:\n  - 80\n  - 81\n  user: u\ndb:\n  user: u\n'],
    ['.env', 'A=1\n'],
  ])
  const fails = (candidate: ReadonlyMap<string, string>): Promise<boolean> =>
    Promise.resolve(candidate.get('a.yaml')?.includes('81') === true)
  t.strictSame([...(await reduced(texts, fails))], [['a.yaml', 'web:\n  ports:\n  - 81\n']])
})
