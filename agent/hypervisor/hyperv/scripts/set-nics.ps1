$vm = Get-OwnVM
$wanted = @($request.nics | ForEach-Object { $_.macAddress })
foreach ($adapter in @(Get-VMNetworkAdapter -VM $vm)) {
    if ($wanted -notcontains $adapter.MacAddress) { Remove-VMNetworkAdapter -VMNetworkAdapter $adapter }
}
foreach ($nic in $request.nics) {
    $vmSwitch = Get-NamedSwitch $nic.network
    $adapter = Get-VMNetworkAdapter -VM $vm | Where-Object { $_.MacAddress -eq $nic.macAddress }
    if (-not $adapter) {
        $adapter = Add-VMNetworkAdapter -VM $vm -Name $nic.macAddress -StaticMacAddress $nic.macAddress -Passthru
    }
    Connect-VMNetworkAdapter -VMNetworkAdapter $adapter -VMSwitch $vmSwitch
}
