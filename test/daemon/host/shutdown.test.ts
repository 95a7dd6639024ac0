// Goal: only a host that is known to be shutting down gives up its volumes.
// Method: replace systemctl with fixed responses.
import t from 'tap'
import { isHostShuttingDown } from '../../../daemon/host/shutdown.ts'

t.test('a host is shutting down only if systemd reports it', async t => {
  const inState = (state: string): Promise<boolean> =>
    isHostShuttingDown({ run: async () => ({ code: 1, stdout: `${state}\n`, stderr: '' }) })
  t.same(await Promise.all(['stopping', 'degraded', 'offline'].map(inState)), [true, false, false])
  t.notOk(await isHostShuttingDown({ run: () => Promise.reject(new Error('not installed')) }))
})
