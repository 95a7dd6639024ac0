// Goal: kernel settings are read in the output format of `sysctl`.
// Method: read the same keys from the local kernel both directly and with `sysctl`.
import t from 'tap'
import { hostCommands } from '../../../agent/tools/commands.ts'
import { withSysctls } from '../../../agent/tools/sysctl.ts'
import { systemKernelFiles } from '../../../runtime/kernel-files.ts'

t.test('returns the same settings as sysctl and omits missing keys', async t => {
  const keys = ['net.ipv4.ip_forward', 'net.ipv4.conf.lo.rp_filter', 'net.ipv4.conf.none.rp_filter']
  const refuse = { run: async () => t.fail('no process is needed') as never }
  const read = await withSysctls(refuse, systemKernelFiles).run(
    ['sysctl', '-e', ...keys],
    undefined,
    1,
  )
  const known = keys.slice(0, 2)
  t.same(read, await hostCommands.run(['sysctl', '-e', ...known], undefined, 10_000))
})
