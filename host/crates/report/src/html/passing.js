// Gives way to the report of the next run as soon as there is one. Loaded only where reports are served one after the other.

{
  const number = '/*number*/';
  const look = async () => {
    // Without an answer there will be no next report, and this one stays.
    const latest = await fetch('number').then(answer => answer.text(), () => null);
    if (latest === null) return;
    // The view in the fragment belongs to this run.
    if (latest !== number) location.replace(location.pathname);
    else setTimeout(look, 300);
  };
  look();
}
