module.exports = {
  apps: [
    {
      name: "shop",
      script: "app.mjs",
      exec_mode: "cluster",
      instances: 4,
      wait_ready: true,
      listen_timeout: 60000,
      kill_timeout: 40000,
    },
  ],
};
