// Goal: job runs and stack revisions can be listed, and revisions can be compared and restored.
// Method: run CLI commands against the real control API with an in-memory store and no agents.
import t, { type Test } from 'tap'
import { JobResult } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { recordRunEnd } from '../../manager/workloads/schedules/runs.ts'
import { realControl } from './real-control.ts'

async function finished(t: Test) {
  const real = await realControl(t)
  await real.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  return real
}

t.test('a job with a schedule shows its next run, its history, and why a run failed', async t => {
  const { skein, store } = await finished(t)
  const flags = ['--schedule', '0 3 * * *', '--timezone', 'Asia/Tokyo', '--deadline', '1h']
  const create = ['service', 'create', '--detach', '--name', 'nightly', ...flags]
  t.match(await skein(...create, 'redis:7', 'save'), { code: 0 })
  t.match((await skein('service', 'ls')).stdout, /nightly .*replicated-job .*next run in/)
  t.match(
    (await skein('service', 'inspect', '--pretty', 'nightly')).stdout,
    /Schedule:\n Times: +0 3 \* \* \*\n Time zone: +Asia\/Tokyo\n Next run: .*T18:00:00.000Z\n/,
  )
  t.equal((await skein('job', 'run', '--detach', 'nightly')).stdout, 'nightly\n')
  t.match((await skein('job', 'run', 'nightly')).stderr, /job nightly is still running/)
  await store.update(tx => {
    const [job] = tx.byName('service', 'nightly')
    const how = {
      tasks: 1,
      exitCode: 3,
      error: 'exited with code 3',
      lastLines: ['a', 'disk full'],
    }
    if (job) tx.update('service', recordRunEnd(job, { result: JobResult.RUN_FAILED, ...how }, 1))
  })
  const { stdout } = await skein('job', 'history', 'nightly')
  t.match(stdout, /\n1 +manual .*failed: exited with code 3 +3 .*disk full\n/)
  t.match(await skein('service', 'create', '--schedule', '0 25 * * *', 'redis:7'), {
    code: 1,
    stderr: /schedule: .*hour/,
  })
  t.match(
    (await skein('service', 'create', '--overlap', 'skip', 'a')).stderr,
    /requires --schedule/,
  )
})

t.test('a stack can be rolled back to an earlier revision', async t => {
  const { skein, files } = await finished(t)
  const deploy = (image: string, extra = '') => {
    files.set('/f.yml', `services:\n  web: { image: "${image}" }\n${extra}`)
    return skein('stack', 'deploy', '--detach', '--message', `to ${image}`, '-c', '/f.yml', 'shop')
  }
  await deploy('web:1')
  await deploy('web:2', '  cache: { image: redis:7 }\n')
  const { stdout } = await skein('stack', 'history', 'shop')
  t.match(stdout, /^REVISION .* CHANGES +MESSAGE +RESULT\n2 .*to web:2 .*\n1 .*to web:1 .*\n/)
  t.match((await skein('stack', 'diff', 'shop', '1', '2')).stdout, /\+ service shop_cache\n/)
  t.match((await skein('stack', 'diff', 'shop')).stdout, /service shop_web: .*web:1 → web:2\n/)
  t.match(await skein('stack', 'rollback', '--to', '1', '--dry-run', '--exit-code', 'shop'), {
    code: 2,
    stdout: /Plan for shop\n(?:.*\n)* {2}- service {2}shop_cache\n/,
  })
  t.match(await skein('stack', 'rollback', '--to', '1', '--detach', 'shop'), { code: 0 })
  t.match(
    (await skein('service', 'ls', '--format', '{{.Name}} {{.Image}}')).stdout,
    'shop_web web:1\n',
  )
  t.equal((await skein('stack', 'pin', 'shop', '1')).stdout, 'shop 1\n')
  t.match((await skein('stack', 'diff', 'shop', '9')).stderr, /stack shop has no revision 9/)
})

t.test('a job keeps running after --timeout', async t => {
  const { skein } = await finished(t)
  await skein('service', 'create', '-d', '--name', 'nightly', '--schedule', '0 3 * * *', 'redis:7')
  t.match(await skein('job', 'run', '--timeout', '1ms', 'nightly'), {
    code: 3,
    stderr: 'timed out: job nightly is still running',
  })
})

t.test('plans and histories compare variables by name, and mask them unless asked', async t => {
  const { skein, files } = await realControl(t)
  const write = (env: string) =>
    files.set('/shop.yml', `services: { web: { image: web, environment: { ${env} } } }`)
  const output = async (line: string) => (await skein(...line.split(' '))).stdout
  const deploy = 'stack deploy -d -c /shop.yml shop'
  for (const env of ['B: kept, C: hush1', '"A[0]": hush0, B: kept, C: hush2']) {
    write(env)
    await output(deploy)
  }
  write('B: kept, C: hush3')
  for (const line of [
    `${deploy} --dry-run`,
    'stack rollback --to 1 --dry-run shop',
    'stack history --no-trunc shop',
    'stack diff shop',
    'service history --no-trunc shop_web',
    'service diff shop_web',
  ]) {
    const masked = await output(line)
    t.match(masked, 'env[C]: C=(hidden) → (changed)', line)
    t.notMatch(masked, /hush|B=/, line)
    t.match(await output(`${line} --show-values`), /env\[C]: C=hush\d → C=hush\d/, line)
    t.notMatch(await output(`${line} --format json`), 'hush', line)
    t.match(await output(`${line} --format json --show-values`), 'C=hush2', line)
  }
  t.match(await output('stack diff shop --format json'), '"task.container.env[2]"')
})
