// Goal: the Docker executor works with a real engine. This covers the task lifecycle, readable
// errors, container adoption, secrets and logs.
// Method: run a worker with the executor against the engine at DOCKER_HOST or /run/docker.sock,
// which must have the lab's images.
// Run inside a lab host: npm run lab -- exec h1 node --conditions=development
// test/e2e/executor/check.ts
import './lifecycle.ts'
import './host.ts'
import './exit-reasons.ts'
import './files.ts'
import './live-files.ts'
import './networks.ts'
import './logs.ts'
// This import comes last because its test stops the containers of the other tests.
import './restart.ts'
