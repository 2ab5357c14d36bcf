export const page = `<!doctype html>
<title>Reports</title>
<input id="topic" value="rafts" aria-label="Topic"> <button id="start">Write</button>
<p id="text"></p>
<button id="approve">Approve</button> <button id="cancel">Cancel</button>
<pre id="state"></pre>
<script type="module">
  const $ = (id) => document.getElementById(id);
  const post = async (path, body) => (await fetch(path, { method: "POST", body })).text();
  $("start").onclick = async () => (location.search = "run=" + (await post("/start", $("topic").value)));

  const run = location.search;
  if (run) {
    const tokens = new EventSource("/tokens" + run);
    tokens.addEventListener("reset", () => ($("text").textContent = ""));
    tokens.addEventListener("token", ({ data }) => $("text").append(JSON.parse(data)));
    tokens.addEventListener("end", () => tokens.close());
    $("approve").onclick = () => post("/approve" + run);
    $("cancel").onclick = () => post("/cancel" + run);
    setInterval(async () => ($("state").textContent = await (await fetch("/status" + run)).text()), 1000);
  }
</script>`;
