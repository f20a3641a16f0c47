// One host in the playground: a real agent on loopback, plus `quorate run --lock web`, which runs
// web.mjs whenever this host holds the lock.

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

/**
 * Emits `started` and `stopped` for the service, and `log` for each parsed line of the agent's log.
 */
export class Host extends EventEmitter {
  socket = '';
  isCutOff = false;
  #options;
  #agent = null;
  #run = null;
  #webPid = null;

  /** With `hasDefaultSocket`, commands in other terminals find this agent without --socket. */
  constructor(name, { directory, tag, address, seed, webPort, hasDefaultSocket }) {
    super();
    this.name = name;
    const socket = hasDefaultSocket ? [] : ['--socket', join(directory, `${name}.sock`)];
    const seeds = address === seed ? [] : ['--join', seed];
    const identity = [
      '--name',
      name,
      '--bind',
      address,
      '--tag',
      tag,
      '--state-dir',
      join(directory, name),
    ];
    this.#options = { webPort, flags: [...identity, ...socket, ...seeds] };
  }

  get isOn() {
    return this.#agent !== null;
  }

  get runsWeb() {
    return this.#webPid !== null;
  }

  /** Resolves once the agent is listening. */
  async startAgent() {
    const agent = start(['agent', '--dev', '--log-level', 'info', ...this.#options.flags]);
    this.#agent = agent;
    const messages = [];
    this.socket = await new Promise((resolve, reject) => {
      onLines(agent.stderr, (line) => messages.push(line));
      onLines(agent.stdout, (line) => {
        const entry = JSON.parse(line);
        if (entry.msg === 'listening') resolve(entry.socket);
        this.emit('log', entry);
      });
      agent.on('error', reject).on('close', () => {
        reject(new Error(`the agent on ${this.name} exited:\n${messages.join('\n')}`));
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
      if (event !== 'started') return this.#onWebStopped();
      this.#webPid = Number(pid);
      this.emit('started');
    });
    // If the service exits by itself, restart it, as systemd would.
    run.on('close', () => {
      if (this.#run !== run) return;
      this.#onWebStopped();
      setTimeout(() => this.#run === run && this.requestWeb(), RESTART_AFTER_MS);
    });
  }

  /** Makes the agent drop all packets to and from exactly these hosts. */
  async cutOffFrom(names) {
    const outgoing = request({
      socketPath: this.socket,
      method: 'POST',
      path: '/v1/dev/partition',
    });
    const [response] = await once(
      outgoing.setHeader('Content-Type', 'application/json').end(JSON.stringify({ drop: names })),
      'response',
    );
    response.resume();
    if (response.statusCode !== 200)
      throw new Error(`the agent on ${this.name} answered ${response.statusCode}: try again`);
    this.isCutOff = names.length > 0;
  }

  /** Kills the agent without a goodbye, and stops the service. Resolves once both have exited. */
  async powerOff() {
    if (this.#agent === null) return;
    const agent = this.#agent;
    const run = this.#run;
    this.#agent = null;
    this.#run = null;
    this.isCutOff = false;

    const ended = [agent, run]
      .filter((child) => child?.exitCode === null && child.signalCode === null)
      .map((child) => once(child, 'exit'));
    agent.kill('SIGKILL');
    // `run` cleans up after its command.
    run?.kill('SIGTERM');
    this.#onWebStopped();

    const stem = this.socket.replace(/\.sock$/, '');
    if (stem !== '')
      for (const path of [this.socket, `${stem}-ro.sock`, `${stem}-locks`])
        rmSync(path, { recursive: true, force: true });
    await Promise.all(ended);
  }

  /** Runs a quorate command on this host, and returns its exit code. */
  async runCommand(args, stdio = ['ignore', 'inherit', 'inherit']) {
    const [code] = await once(start([...args, '--socket', this.socket], stdio), 'exit');
    return code;
  }

  #onWebStopped() {
    if (this.#webPid === null) return;
    this.#webPid = null;
    this.emit('stopped');
  }
}

/**
 * Starts quorate out of reach of the terminal's Ctrl-C. It exits when we do, even if we're killed.
 */
function start(args, stdio = ['ignore', 'pipe', 'pipe']) {
  return spawn('setpriv', ['--pdeathsig', 'TERM', process.execPath, executable, ...args], {
    stdio,
    detached: true,
  });
}

function onLines(input, listener) {
  createInterface({ input }).on('line', listener);
}
