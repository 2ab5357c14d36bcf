export default {
  modules: ["workflow/nitro"],
  traceDeps: ["balsa"],
  plugins: ["plugins/balsa.js"],
  routes: { "/**": { handler: "./lib/routes.js", format: "web" } },
};
