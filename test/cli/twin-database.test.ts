// Goal: services that are sent one at a time cannot start a second server on a database.
// Method: the CLI against the real control API.
import t from 'tap'
import { realControl } from './real-control.ts'

t.test('a second server is rejected, and other users of the volume are not', async t => {
  const { skein } = await realControl(t)
  const mount = '--mount type=volume,src=pg,dst=/var/lib/postgresql/data'
  const run = (line: string) => skein(...line.split(' '))
  const create = (rest: string) => run(`service create -d ${mount} --name ${rest}`)
  const rejected = { code: 1, stderr: /already runs the database in pg.*--prune/s }
  t.match(await create('old postgres:17'), { code: 0 })
  t.match(await create('new postgres:17.1 postgres -c work_mem=8MB'), rejected)
  t.match(await create('backup postgres:17 backup.sh'), { code: 0 })
  t.match(await create('standby --constraint node.hostname==h2 postgres:17'), { code: 0 })
  await run('service scale -d old=0')
  t.match(await create('new postgres:17'), { code: 0 })
  t.match(await run('service scale -d old=1'), rejected)
})
