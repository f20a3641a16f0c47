// A host of `npm start`: a real agent on loopback, and `quorate run --lock web`, which runs web.mjs while this host holds the lock.

import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { rmSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { executable } from '../setup.mjs';

const WEB = fileURLToPath(new URL('web.mjs', import.meta.url));
const RESTART_AFTER_MS = 1000;

/** Emits `started` and `stopped` for the service, `log` for each line of the log of the agent, as an object. */
export class Host extends EventEmitter {
  socket = '';
  isCutOff = false;
  #options;
  #agent = null;
  #run = null;
  #webPid = null;

  /** `hasUsualSocket`: commands in other terminals find this agent without --socket. */
  constructor(name, { directory, tag, address, seed, webPort, hasUsualSocket }) {
    super();
    this.name = name;
    const socket = hasUsualSocket ? [] : ['--socket', join(directory, `${name}.sock`)];
    const seeds = address === seed ? [] : ['--join', seed];
    const own = [
      '--name',
      name,
      '--bind',
      address,
      '--tag',
      tag,
      '--state-dir',
      join(directory, name),
    ];
    this.#options = { webPort, flags: [...own, ...socket, ...seeds] };
  }

  get isOn() {
    return this.#agent !== null;
  }

  get runsWeb() {
    return this.#webPid !== null;
  }

  /** Resolves when the agent answers. */
  async startAgent() {
    const agent = start(['agent', '--dev', '--log-level', 'info', ...this.#options.flags]);
    this.#agent = agent;
    onLines(agent.stdout, (line) => this.emit('log', JSON.parse(line)));
    const messages = [];
    this.socket = await new Promise((resolve, reject) => {
      onLines(agent.stderr, (line) => {
        messages.push(line);
        // The greeting of --dev names the socket.
        const [, path] = /^ {2}socket +(.*)$/.exec(line) ?? [];
        if (path !== undefined) resolve(path);
      });
      agent.on('error', reject).on('close', () => {
        reject(new Error(`the agent of ${this.name} has ended:\n${messages.join('\n')}`));
        if (this.#agent === agent) this.powerOff();
      });
    });
  }

  requestWeb() {
    const run = start([
      'run',
      '--socket',
      this.socket,
      '--lock',
      'web',
      '--',
      process.execPath,
      WEB,
      this.#options.webPort,
    ]);
    this.#run = run;
    run.stderr.resume();
    onLines(run.stdout, (line) => {
      if (this.#run !== run) return;
      const [event, pid] = line.split(' ');
      if (event !== 'started') return this.#webHasEnded();
      this.#webPid = Number(pid);
      this.emit('started');
    });
    // Like systemd, restart it after the service has ended by itself.
    run.on('close', () => {
      if (this.#run !== run) return;
      this.#webHasEnded();
      setTimeout(() => this.#run === run && this.requestWeb(), RESTART_AFTER_MS);
    });
  }

  /** The agent drops all packets from and to these hosts, and no others. */
  async cutOffFrom(names) {
    const asked = request({ socketPath: this.socket, method: 'POST', path: '/v1/dev/partition' });
    const [response] = await once(
      asked.setHeader('Content-Type', 'application/json').end(JSON.stringify({ drop: names })),
      'response',
    );
    response.resume();
    if (response.statusCode !== 200)
      throw new Error(`the agent of ${this.name} answered ${response.statusCode}: try it again`);
    this.isCutOff = names.length > 0;
  }

  /** Ends the agent and the service without a last packet. Resolves when all processes have ended. */
  async powerOff() {
    if (this.#agent === null) return;
    const [agent, run] = [this.#agent, this.#run];
    [this.#agent, this.#run, this.isCutOff] = [null, null, false];
    const ended = [agent, run]
      .filter((child) => child?.exitCode === null && child.signalCode === null)
      .map((child) => once(child, 'exit'));
    agent.kill('SIGKILL');
    // `run` cleans up after its command.
    run?.kill('SIGTERM');
    this.#webHasEnded();
    const stem = this.socket.replace(/\.sock$/, '');
    if (stem !== '')
      for (const path of [this.socket, `${stem}-ro.sock`, `${stem}-locks`])
        rmSync(path, { recursive: true, force: true });
    await Promise.all(ended);
  }

  /** Runs a command of quorate on this host, and returns its exit code. */
  async type(words, stdio = ['ignore', 'inherit', 'inherit']) {
    const [code] = await once(start([...words, '--socket', this.socket], stdio), 'exit');
    return code;
  }

  #webHasEnded() {
    if (this.#webPid === null) return;
    this.#webPid = null;
    this.emit('stopped');
  }
}

/** The process does not get the Ctrl-C of the terminal, and ends with this one, also if this one is killed. */
function start(args, stdio = ['ignore', 'pipe', 'pipe']) {
  return spawn('setpriv', ['--pdeathsig', 'TERM', process.execPath, executable, ...args], {
    stdio,
    detached: true,
  });
}

function onLines(input, listener) {
  createInterface({ input }).on('line', listener);
}
