$states = @{}
foreach ($vm in @(Get-AllVM)) { $states[[string]$vm.Id] = [string]$vm.State }
$states
