// Goal: roles are described accurately.
// Method: pass roles to the console's pure functions.
import t from 'tap'
import { roleCommand, stacksText } from '../../web/model/roles.ts'

t.test('only the pattern * is described as all stacks', async t => {
  t.equal(stacksText(['shop-*', '*-eu']), 'shop-*, *-eu')
  t.equal(stacksText(['shop', '*']), 'all stacks')
})

t.test('the command of a role quotes patterns, and clears the domains in an update', async t => {
  const draft = {
    rights: ['view'],
    stacks: ' shop,\tshop-* shop,',
    domains: 'example.com',
    maxPriority: '',
  }
  t.equal(
    roleCommand('update', 'crew', draft),
    "skein role update --permission view --stack shop --stack 'shop-*' --domain '' crew",
  )
})
